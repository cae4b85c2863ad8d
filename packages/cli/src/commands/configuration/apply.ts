/** The `apply` and `diff` commands: their options and help. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { EXIT } from '@flotilla/shared';
import { type ApplyOptions, loadApplyApps, takeOverOption } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { apiCommand, apiContext, durationOption, waitOption } from '../../command-base/index.ts';
import { hasApps, loadConfigSource, strictOption, withConfigSource } from '../../document/index.ts';
import { withGuardOptions } from '../../guards/index.ts';
import { CERTIFICATE_WAIT_MS } from '../../limits.ts';
import { applyClusterFile, diffClusterFile } from './apply-cluster.ts';

const commitOption = (): Option =>
  new Option(
    '--commit <id>',
    'the Git commit of the file, if it comes from standard input or git is not installed',
  ).argParser((id) => {
    if (!/^[0-9a-f]{7,64}$/.test(id)) throw new InvalidArgumentError('must be the output of git rev-parse HEAD');
    return id;
  });

export function applyCommand(): Command {
  const apply = withConfigSource(
    apiCommand('apply', 'Make an app or the whole configuration equal to a file, after showing the changes'),
  )
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'show the changes without applying them')
    .option('--merge', 'keep changes made in the cluster since the file was saved; conflicts need a decision')
    .addOption(
      new Option('--overwrite', 'discard changes made in the cluster since the file was saved').conflicts('merge'),
    )
    .option('--exact', 'also replace renewed certificates, rotated secrets and backend states (draining, maintenance)')
    .option(
      '--force',
      'apply even if a node lacks a plug-in or cannot open a port, no node could keep an address, or steering.bgp names a node that has not joined',
    )
    .addOption(takeOverOption())
    .addOption(
      durationOption(
        '--timeout <time>',
        'how long to wait for the certificates of apps; 0 does not wait',
        CERTIFICATE_WAIT_MS,
      ),
    )
    .addOption(strictOption())
    .addOption(commitOption())
    .addOption(waitOption());
  return withGuardOptions(apply)
    .action(async (file: string, options: ApplyOptions, command: Command) => {
      const { readConfigFiles } = await loadConfigSource();
      // Scripts expect apply to exit with 1 for a file that cannot be parsed. For diff, 1 would mean differences.
      const files = readConfigFiles(file, 'BAD_REQUEST');
      if (hasApps(files)) return (await loadApplyApps()).applyApps(apiContext(command), files, options);
      rejectAppOptions(file, command);
      return applyClusterFile(apiContext(command), files, options);
    })
    .examples(
      'apply shop.yaml',
      'apply cluster.yaml --guard 60s',
      'apply --yes - < cluster.yaml',
      'apply --expand-env conf.d',
    )
    .notes(`A file with the key \`app\` changes only that app. If that would undo the edits of others, it needs a confirmation, --merge or
--overwrite. A directory applies all its apps at once, and deletes none. Any other file is a cluster file.
A cluster file saved with \`get config\` records its revision. If the configuration has changed since then, apply shows both
sets of changes and offers to merge them. With --yes it fails instead, unless you add --merge or --overwrite.
The file's own earlier versions do not count as such changes. If apply cannot tell them apart, as in a shallow clone of
another branch, it fails. So does --merge for a cluster file without a revision, and on a conflict with --yes.
An unedited backup outside Git restores its revision, unless you add --merge.
The first line of a committed file is updated only in a shallow clone, or if you commit that line separately.
Renewed certificates, rotated secrets and backend states keep their current values, unless you edit them in the file or
add --exact.
With a guard, apply waits for its result unless you add --wait commit, and exits with 1 if the change is undone.
If it finds no changes, it reports the result of the guards of the current configuration in the same way.`);
}

function rejectAppOptions(file: string, command: Command): void {
  const given = command.options.find(
    (option) =>
      ['--take-over', '--timeout'].includes(option.long ?? '') &&
      command.getOptionValueSource(option.attributeName()) === 'cli',
  );
  if (given === undefined) return;
  const name = file === '-' ? 'the input' : file;
  throw new CliError(EXIT.usage, `${given.long} is for apps, but ${name} has no key "app"; omit the option`);
}

export function diffCommand(): Command {
  return withConfigSource(apiCommand('diff', 'Show what apply would change; exits with 1 if file and cluster differ'))
    .addOption(commitOption())
    .action(async (file: string, options: ApplyOptions, command: Command) => {
      const { readConfigFiles } = await loadConfigSource();
      const files = readConfigFiles(file);
      const diff = hasApps(files) ? (await loadApplyApps()).diffApps : diffClusterFile;
      await diff(apiContext(command), files, options);
    })
    .examples('diff shop.yaml', 'diff cluster.yaml');
}
