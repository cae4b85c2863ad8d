/** The base class of all commands. It formats the last sections of their help, and their usage errors. */
import { Command, type ErrorOptions } from 'commander';
import { FLOTILLA } from './invocation.ts';

export class CliCommand extends Command {
  #commandForApp: string | undefined;

  constructor(name: string, description: string) {
    super(name);
    this.description(description);
  }

  /** Each line is a command line without the name of the program. */
  examples(...lines: readonly string[]): this {
    return this.addHelpText('after', `\nExamples:\n${lines.map((line) => `  $ ${FLOTILLA} ${line}`).join('\n')}\n`);
  }

  /** For a command about the whole cluster. If it is given a name, its error suggests this command line. */
  forOneApp(line: string): this {
    this.#commandForApp = line;
    return this;
  }

  override error(message: string, options?: ErrorOptions): never {
    const line = options?.code === 'commander.excessArguments' ? this.#commandForApp : undefined;
    this.reportUsageError(line === undefined ? message : `${message}\nFor one app: ${FLOTILLA} ${line}`, options);
  }

  reportUsageError(message: string, options?: ErrorOptions): never {
    return super.error(message, options);
  }

  /** Adds a paragraph below the examples. */
  notes(text: string): this {
    return this.addHelpText('after', `${text}\n`);
  }
}
