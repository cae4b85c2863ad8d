/** Confirmation prompts for commands that change the cluster. */
import { openSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { ReadStream } from 'node:tty';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { writeError } from '../output/index.ts';

/** Prompts only on a terminal, so that existing scripts keep working. Throws if the user declines. */
export async function confirmOnTerminal(question: string, { yes }: { readonly yes?: boolean }): Promise<void> {
  if (yes === true || !process.stdin.isTTY || !process.stderr.isTTY) return;
  await confirm(question);
}

/** Is for commands that read their data from a pipe, so it asks the controlling terminal. Without one, it asks nobody. */
export async function confirmBesidePipe(question: string): Promise<void> {
  if (process.stdin.isTTY) return confirmOnTerminal(question, {});
  const input = openTerminal();
  try {
    if (input !== null) await confirm(question, input);
  } finally {
    input?.destroy();
  }
}

function openTerminal(): ReadStream | null {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'));
  } catch {
    return null;
  }
}

/** Throws if the user declines. */
export async function confirm(question: string, input: ReadStream = process.stdin): Promise<void> {
  if (!input.isTTY) throw new CliError(EXIT.usage, 'cannot ask for confirmation without a terminal; use --yes');
  const terminal = createInterface({ input, output: process.stderr });
  // Treat Ctrl-C and Ctrl-D as "no".
  const { promise: left, resolve } = Promise.withResolvers<string>();
  const leave = (): void => {
    writeError('\n');
    resolve('no');
  };
  terminal.on('close', leave).on('SIGINT', () => terminal.close());
  try {
    const answer = await Promise.race([terminal.question(`${question} [y/N] `), left]);
    if (!/^y(es)?$/i.test(answer.trim())) throw new CliError(EXIT.failure, 'nothing was changed');
  } finally {
    terminal.off('close', leave).close();
  }
}
