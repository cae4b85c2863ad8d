/** The base class of all commands. It formats the sections that follow the options in their help. */
import { Command } from 'commander';
import { FLOTILLA } from './invocation.ts';

export class CliCommand extends Command {
  constructor(name: string, description: string) {
    super(name);
    this.description(description);
  }

  /** Each line is a command line without the name of the program. */
  examples(...lines: readonly string[]): this {
    return this.addHelpText('after', `\nExamples:\n${lines.map((line) => `  $ ${FLOTILLA} ${line}`).join('\n')}\n`);
  }

  /** Adds a paragraph below the examples. */
  notes(text: string): this {
    return this.addHelpText('after', `${text}\n`);
  }
}
