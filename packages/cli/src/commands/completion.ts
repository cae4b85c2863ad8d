/** `flotilla completion`: generates a bash or zsh completion script from the command definitions. */
import { Argument, Command } from 'commander';
import { examples } from '../invocation.ts';
import { show } from './api-command.ts';

export function registerCompletion(program: Command): void {
  program.addCommand(
    new Command('completion')
      .description('Print a shell completion script')
      .addArgument(new Argument('<shell>', 'shell to generate the script for').choices(['bash', 'zsh']))
      .action((shell: 'bash' | 'zsh') => show(completionScript(program, shell)))
      .addHelpText(
        'after',
        examples(
          'completion bash > ~/.local/share/bash-completion/completions/flotilla',
          'completion zsh > ~/.zsh/flotilla.zsh   # and in ~/.zshrc, after compinit: source ~/.zsh/flotilla.zsh',
        ),
      ),
  );
}

/** zsh runs the bash script through `bashcompinit`. */
export function completionScript(program: Command, shell: 'bash' | 'zsh'): string {
  const bash = `_flotilla() {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD-1]} words
  case "\${COMP_WORDS[1]} \${COMP_WORDS[2]}" in
${program.commands.flatMap((command) => casesOf(command)).join('\n')}
    *) words="${wordsOf(program)}" ;;
  esac
  if [ "$COMP_CWORD" -eq 1 ]; then words="${wordsOf(program)}"; fi
  case $previous in
${valuesOf(program)}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _flotilla flotilla ./flotilla`;
  return shell === 'bash' ? bash : `autoload -U +X bashcompinit && bashcompinit\n${bash}`;
}

/** Returns the `case` branches for a command. Subcommands come first, because the first matching pattern wins. */
function casesOf(command: Command): string[] {
  const name = command.name();
  const below = command.commands.map((sub) => `    "${name} ${sub.name()}") words="${wordsOf(sub)}" ;;`);
  return [...below, `    "${name} "*) words="${wordsOf(command)}" ;;`];
}

const wordsOf = (command: Command): string =>
  [
    ...command.commands.map((sub) => sub.name()),
    ...command.registeredArguments.flatMap((argument) => argument.argChoices ?? []),
    ...command.options.map((option) => option.long),
    '--help',
  ]
    .filter(Boolean)
    .join(' ');

/** Returns the `case` branches for options with fixed choices. An option has the same choices in every command. */
function valuesOf(program: Command): string {
  const commands = program.commands.flatMap((command) => [command, ...command.commands]);
  const sets = new Map<string, string>();
  for (const option of commands.flatMap((command) => command.options)) {
    if (option.argChoices === undefined) continue;
    const flags = [option.short, option.long].filter(Boolean).join('|');
    sets.set(flags, option.argChoices.join(' '));
  }
  return [...sets].map(([flags, values]) => `    ${flags}) words="${values}" ;;`).join('\n');
}
