/**
 * Saves the node logs of a failed test. Their last lines and the errors are also printed at once, because CI may keep
 * nothing but its output, and may be stopped before the summary.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeLogs } from '@flotilla/shared/testing';
import { RESULTS_DIRECTORY } from './results.ts';

const PRINTED_LOGS_COUNT = 6;
const PRINTED_LINES_COUNT = 30;
const PRINTED_LINE_MAX_CHARS = 400;
const NAME_MAX_CHARS = 80;

const fileName = (text: string): string => text.replaceAll(/[^\w.]+/g, '-').slice(0, NAME_MAX_CHARS);

export function saveFailureLogs(file: string, test: string, errors: readonly string[]): void {
  const logs = nodeLogs().filter(({ text }) => text !== '');
  if (logs.length === 0) return console.error(errors.join('\n'));
  const directory = join(RESULTS_DIRECTORY, 'logs', fileName(file), fileName(test));
  mkdirSync(directory, { recursive: true });
  for (const [index, { source, text }] of logs.entries())
    writeFileSync(join(directory, `${index}-${fileName(source)}.log`), text);
  const tails = logs.slice(-PRINTED_LOGS_COUNT).map(({ source, text }) => {
    // Access log lines would push out everything else.
    const lines = text.split('\n').filter((line) => line !== '' && !line.includes('"msg":"access"'));
    const tail = lines.slice(-PRINTED_LINES_COUNT).map((line) => line.slice(0, PRINTED_LINE_MAX_CHARS));
    return [`--- ${source}`, ...tail].join('\n');
  });
  console.error([...tails, ...errors, `complete logs: ${directory}`].join('\n'));
}
