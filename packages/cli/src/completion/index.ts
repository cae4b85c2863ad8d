/** `flotilla completion`: prints the script for a shell, and computes the candidates when that script calls it. */
import { Argument, type Command, Option } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliCommand } from '../cli-command.ts';
import { exitAfterOutput, show } from '../output/index.ts';
import { SCRIPTS, type Shell } from './scripts.ts';

export function completionCommand(program: Command): Command {
  return new CliCommand('completion', 'Print a shell completion script')
    .addArgument(new Argument('<shell>', 'shell to generate the script for').choices(Object.keys(SCRIPTS)))
    .addOption(new Option('--candidates', 'complete the line in COMP_LINE').hideHelp())
    .action(async (shell: Shell, { candidates }: { candidates?: boolean }) => {
      if (candidates !== true) return show(SCRIPTS[shell]);
      const { complete, replyLine } = await import('./complete.ts');
      show(replyLine(await complete(program, process.env['COMP_LINE'] ?? '')));
      // A request to an unresponsive server would keep the process alive.
      return exitAfterOutput(EXIT.clean);
    })
    .examples(
      'completion bash > ~/.local/share/bash-completion/completions/flotilla',
      'completion zsh > ~/.zsh/flotilla.zsh   # and in ~/.zshrc, after compinit: source ~/.zsh/flotilla.zsh',
    )
    .notes(`The script completes commands, options, files, and the names of nodes, pools, backends, listeners, certificates and
secrets. It reads names from the cluster that the command would use, and offers none if no node responds.`);
}
