/**
 * Collects the logs of the nodes that a test starts, and finds incidents in them. A node recovers from a divergence or
 * a crashed thread within seconds, so the test's own assertions would often miss it. test/runner/setup.ts fails the
 * test.
 */
import type { Readable } from 'node:stream';

/** Also matches the wording of released versions, which run in upgrade tests. */
const PATTERNS = {
  divergence: /differs? at the same index/,
  quarantine: /fenced: its state differs/,
  // The last pattern ends the report that Node.js prints for an uncaught exception.
  crash: /thread crashed|fault in the request path|unexpected error|FATAL ERROR|process crashed|Node\.js v[\d.]+$/,
} as const;

export type IncidentKind = keyof typeof PATTERNS;

export interface Incident {
  readonly kind: IncidentKind;
  readonly source: string;
  readonly line: string;
}

const KINDS = Object.keys(PATTERNS) as IncidentKind[];
const TEXT_MAX_CHARS = 2_000_000;
const LOGS_MAX_COUNT = 200;
const INCIDENTS_MAX_COUNT = 100;

const logs: NodeLog[] = [];
const incidents: Incident[] = [];
const expectedKinds = new Set<IncidentKind>();

export class NodeLog {
  readonly source: string;
  #text = '';
  #isTruncated = false;

  constructor(source: string) {
    this.source = source;
    if (logs.push(this) > LOGS_MAX_COUNT) logs.shift();
  }

  get text(): string {
    return this.#text;
  }

  /** True if old lines were dropped from `text`. They were still checked for incidents. */
  get isTruncated(): boolean {
    return this.#isTruncated;
  }

  /** Appends complete lines. */
  append(text: string): void {
    this.#store(text);
    for (const line of text.split('\n')) this.#check(line);
  }

  /** Appends the output of a stream, whose chunks can end in the middle of a line. */
  follow(stream: Readable): void {
    let partialLine = '';
    stream.setEncoding('utf8');
    stream.on('data', (chunk: string) => {
      this.#store(chunk);
      const lines = (partialLine + chunk).split('\n');
      partialLine = (lines.pop() ?? '').slice(-TEXT_MAX_CHARS);
      for (const line of lines) this.#check(line);
    });
    stream.on('end', () => this.#check(partialLine));
  }

  #store(text: string): void {
    this.#text += text;
    if (this.#text.length <= TEXT_MAX_CHARS) return;
    this.#text = this.#text.slice(-TEXT_MAX_CHARS / 2);
    this.#isTruncated = true;
  }

  #check(line: string): void {
    const kind = KINDS.find((candidate) => PATTERNS[candidate].test(line));
    if (kind === undefined) return;
    // The limit is per kind, so that a flood of expected incidents cannot hide another one.
    if (incidents.filter((incident) => incident.kind === kind).length < INCIDENTS_MAX_COUNT)
      incidents.push({ kind, source: this.source, line });
  }
}

/**
 * Declares that the current test causes these incidents. Each must then occur, which also proves that the patterns
 * above still match the product's messages.
 */
export function expectIncidents(...kinds: readonly IncidentKind[]): void {
  for (const kind of kinds) expectedKinds.add(kind);
}

/** Returns and clears what was logged and declared since the last call. */
export function takeIncidents(): { readonly logged: Incident[]; readonly expected: IncidentKind[] } {
  const expected = [...expectedKinds];
  expectedKinds.clear();
  return { logged: incidents.splice(0), expected };
}

/** The logs that were created since `forgetNodeLogs`. */
export function nodeLogs(): readonly NodeLog[] {
  return logs;
}

export function forgetNodeLogs(): void {
  logs.length = 0;
}
