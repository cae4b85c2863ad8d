/** Chooses the commands that `--help` lists. `help --all` lists all of them. */
import { type Command, Help } from 'commander';

/** What a new user needs. The summaries are shorter than the descriptions, so that each fits on a line of 80 columns. */
const ESSENTIALS = {
  'Run your apps:': {
    apply: 'Create or change an app from its file',
    diff: 'Show what apply would change',
    apps: 'List the apps',
    deploy: 'Update the servers of an app one by one',
    rollback: 'Undo a change',
    delete: 'Delete an app, or a part of the configuration',
    certs: 'Manage certificates',
    secrets: 'Store passwords and keys',
  },
  'Start a balancer:': {
    proxy: 'Balance one port on this machine, without a file',
    demo: 'Run three nodes and sample backends on this machine',
    init: 'Create a cluster on this machine',
    join: 'Add this machine to a cluster',
    import: 'Translate HAProxy, nginx and keepalived files',
  },
  'See what happens:': {
    status: 'Show the state of the cluster, or of an app',
    problems: 'List what is wrong now',
    top: 'Show live traffic',
    explain: 'Show where a request would be sent, and why',
    failures: 'Search recent failed requests',
  },
  'Operate the cluster:': {
    drain: 'Take a node or a backend out of service',
    undrain: 'Return it to service',
    doctor: 'Check this machine, and show what to fix',
  },
};
const NAME_CHARS = 10;

function shortHelp(program: Command): string {
  const groups = Object.entries(ESSENTIALS).map(([heading, summaries]) => {
    const lines = Object.entries(summaries).map(([name, summary]) => `  ${name.padEnd(NAME_CHARS)}${summary}`);
    return [heading, ...lines].join('\n');
  });
  return `${['Usage: flotilla [options] [command]', program.description(), ...groups].join('\n\n')}\n`;
}

export function useShortHelp(program: Command): void {
  program.configureHelp({
    formatHelp: (command, helper) =>
      command.args.includes('--all') ? Help.prototype.formatHelp.call(helper, command, helper) : shortHelp(command),
    // With the arguments, the column would leave no room for descriptions on a terminal of 80 columns.
    subcommandTerm: (command) => command.name(),
  });
}
