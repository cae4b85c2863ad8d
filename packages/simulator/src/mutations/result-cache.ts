/**
 * Caches mutation results, so that an interrupted run of the slow table can resume. The cache is keyed by a digest of
 * all source files, so any change invalidates it.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { MutationOutcome } from './child.ts';

const SOURCES = ['raft/src', 'controlplane/src', 'simulator/src'].map((path) =>
  fileURLToPath(new URL(`../../../${path}`, import.meta.url)),
);

export interface CachedResult {
  readonly outcome: MutationOutcome;
  readonly seconds: number;
}

export class ResultCache {
  readonly #file: string;
  readonly #rows: Record<string, CachedResult>;

  constructor() {
    this.#file = join(tmpdir(), `flotilla-mutations-${digestOfSources()}.json`);
    this.#rows = read(this.#file);
  }

  get(name: string): CachedResult | undefined {
    return this.#rows[name];
  }

  set(name: string, row: CachedResult): void {
    this.#rows[name] = row;
    writeFileSync(this.#file, JSON.stringify(this.#rows));
  }
}

function read(file: string): Record<string, CachedResult> {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Record<string, CachedResult>;
  } catch {
    // The cache file is missing or truncated, so start with an empty cache.
    return {};
  }
}

function digestOfSources(): string {
  const hash = createHash('sha256');
  for (const root of SOURCES) {
    const names = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
      (name) => name.endsWith('.ts') && !name.endsWith('.test.ts'),
    );
    for (const name of names.toSorted()) hash.update(`${name}\n`).update(readFileSync(join(root, name)));
  }
  return hash.digest('hex').slice(0, 16);
}
