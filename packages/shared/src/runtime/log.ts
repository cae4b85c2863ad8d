/**
 * The logger factory. One JSON line per event to standard output; secrets are redacted here, once, by field name.
 */
import { fstatSync } from 'node:fs';
import { pino } from 'pino';
import type { Logger, LoggerOptions } from 'pino';
import { escapedInQuotes } from '../hidden-text.ts';
import { writeLogLines } from './log-output.ts';

export type { Logger };

/** Fields that never reach a log, wherever they stand. */
const SECRET_FIELDS = [
  'token',
  'tokens',
  'secret',
  'clusterSecret',
  'keyPem',
  'authorization',
  'apiTokens',
  'joinToken',
];

/** As syslog numbers them. */
const PRIORITIES: Readonly<Record<string, number>> = { fatal: 2, error: 3, warn: 4, info: 6, debug: 7, trace: 7 };

/** Standard output is the journal of systemd, which takes the priority of a line from its beginning: `journalctl -p warning` finds it. */
const isJournal = ((): boolean => {
  const { JOURNAL_STREAM: stream } = process.env;
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(1);
  return stream === `${dev}:${ino}`;
})();

function withPriority(line: string): string {
  const level = /^\{"level":"(\w+)"/.exec(line)?.[1] ?? '';
  return `<${PRIORITIES[level] ?? PRIORITIES['info']}>${line}`;
}

/** Makes lines of one kind and hands them to `write`, each with its end. Nothing is redacted: the caller says only what may be said. */
export function createLineLogger(
  base: { readonly node: string; readonly thread: string },
  write: (line: string) => void,
): Logger {
  const options = { base, formatters: { level: (label: string) => ({ level: label }) } };
  return pino(
    { ...options, timestamp: pino.stdTimeFunctions.isoTime },
    { write: (line: string) => write(escapedInQuotes(line)) },
  );
}

/** `level`: trace, debug, info, warn, error, fatal or silent. */
export function createLogger(options: {
  readonly level: string;
  readonly nodeId: string;
  readonly thread: string;
}): Logger {
  const settings: LoggerOptions = {
    level: options.level,
    base: { node: options.nodeId, thread: options.thread },
    redact: { paths: SECRET_FIELDS.flatMap((field) => [field, `*.${field}`]), censor: '[redacted]' },
    formatters: { level: (label) => ({ level: label }) },
    timestamp: pino.stdTimeFunctions.isoTime,
    // Strangers' names and texts are in it, and people read it on terminals.
    hooks: { streamWrite: (line) => (isJournal ? withPriority(escapedInQuotes(line)) : escapedInQuotes(line)) },
  };
  return pino(settings, { write: writeLogLines });
}
