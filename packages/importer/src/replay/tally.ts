/** Counts the results of a replay in groups, and formats them. */
import { oneLine } from '@flotilla/shared';
import type { HandlingComparison } from './compare.ts';
import type { LogEntry, Skip } from './log-reader.ts';

interface Group {
  count: number;
  readonly example: string;
}

type Missing = Extract<HandlingComparison, { type: 'unknown' }>['missing'];

/** A log can name any number of backends. */
const GROUPS_MAX_COUNT = 500;
const EXAMPLE_MAX_CHARS = 160;

const SKIPS: Record<Skip, string> = {
  'other-line': 'not a request in a known log format',
  'other-frontend': 'from a frontend that is not in the imported files',
  incomplete: 'an invalid or incomplete request',
  service: 'served by HAProxy itself, such as its statistics page',
};

const ADVICE: Partial<Record<Missing, string>> = {
  method: 'the method. Add: option httplog',
  path: 'the whole path. Add: option httplog. If lines are cut off, raise tune.http.logurilen and the len of log',
  query: 'the whole query. Add: option httplog. If lines are cut off, raise tune.http.logurilen and the len of log',
  clientIp: "the client's address, which a rule reads",
  port: 'the port of the frontend. Add %fp to a log-format',
  sni: 'the server name. Capture req.ssl_sni or ssl_fc_sni, and add %hr to a log-format',
};

const number = (count: number): string => count.toLocaleString('en-US');

export class Tally {
  readonly counts = { same: 0, different: 0, unknown: 0 };
  readonly #groups = {
    different: new Map<string, Group>(),
    unknown: new Map<string, Group>(),
    skipped: new Map<string, Group>(),
  };

  skip(reason: Skip, lineNumber: number): void {
    count(this.#groups.skipped, SKIPS[reason], () => `line ${lineNumber}`);
  }

  add(verdict: HandlingComparison, entry: LogEntry, lineNumber: number): void {
    this.counts[verdict.type]++;
    if (verdict.type === 'same') return;
    const text =
      verdict.type === 'different'
        ? `${verdict.before} -> ${verdict.after}`
        : `the log lacks ${advice(verdict.missing)}`;
    count(this.#groups[verdict.type], `${entry.frontend}: ${text}`, () => `line ${lineNumber}: ${exampleOf(entry)}`);
  }

  text(): string {
    const { same, different, unknown } = this.counts;
    return [
      ...section('Handled differently (HAProxy -> Flotilla):', this.#groups.different),
      ...section('Cannot tell:', this.#groups.unknown),
      ...section('Skipped lines:', this.#groups.skipped),
      `Requests: ${number(same)} same, ${number(different)} different, ${number(unknown)} cannot tell.\n`,
    ].join('\n');
  }
}

function count(groups: Map<string, Group>, title: string, example: () => string): void {
  const key = groups.size < GROUPS_MAX_COUNT || groups.has(title) ? title : 'others';
  const group = groups.get(key);
  if (group === undefined) groups.set(key, { count: 1, example: example() });
  else group.count++;
}

const advice = (missing: Missing): string =>
  ADVICE[missing] ??
  `a header, or a part of it. Add: capture request header ${missing.slice('header:'.length)} len 256`;

/** The query is left out, because it may contain credentials. */
function exampleOf({ request: { method, path, headers, sni, peerIp } }: LogEntry): string {
  const target = `${headers.get('host') ?? sni ?? ''}${path ?? ''}`.slice(0, EXAMPLE_MAX_CHARS);
  return [method, target, peerIp && `from ${peerIp}`].filter(Boolean).join(' ');
}

function section(title: string, groups: ReadonlyMap<string, Group>): string[] {
  if (groups.size === 0) return [];
  const sorted = [...groups].sort(([, a], [, b]) => b.count - a.count);
  const width = number(sorted[0]?.[1].count ?? 0).length + 2;
  const lines = sorted.flatMap(([text, group]) => [
    `${number(group.count).padStart(width)}  ${oneLine(text)}`,
    `${' '.repeat(width)}  for example ${oneLine(group.example)}`,
  ]);
  return [title, ...lines, ''];
}
