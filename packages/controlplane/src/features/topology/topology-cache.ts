/**
 * Keeps the JSON of the topology while it is being polled. Changes are detected by the digests of the tables, which the
 * state machine maintains anyway. Unlike the revision, they also cover what providers and DNS change.
 */
import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { listenersJson } from './listeners.ts';
import { poolsJson } from './pools.ts';

/** The JSON is released if no client has polled for this long. */
const RETAIN_MS = 60_000;
/** Serialization lets other work of the control thread run after this many characters, or a few milliseconds. */
const STEP_CHARS = 64 * 1024;

interface Part {
  /** The tables that `json` reads. */
  readonly tables: readonly Exclude<keyof ReadonlyState, 'meta' | 'pins' | 'hooks' | 'derived'>[];
  /** Captures the rows at once. The returned pieces are computed lazily, so the state may change in between. */
  readonly json: (state: ReadonlyState) => Iterable<string>;
}

/** Backends change much more often than routes, so each list is cached by itself. */
const LISTENERS: Part = {
  tables: ['listeners', 'providedRoutes', 'steering', 'allocations', 'owners', 'order', 'appClaims'],
  json: listenersJson,
};
const POOLS: Part = {
  tables: ['pools', 'backends', 'discoveries', 'endpoints', 'submissions', 'owners', 'order', 'appClaims'],
  json: poolsJson,
};

function digestOf(state: ReadonlyState, { tables }: Part): string {
  return tables.map((name) => `${state[name].lo}.${state[name].hi}`).join();
}

/** Returns the ETag. It is the same on all nodes that have the same state and version. */
export function topologyTag(state: ReadonlyState, version: string): string {
  const inputs = [version, state.meta.revision, digestOf(state, LISTENERS), digestOf(state, POOLS)];
  return `"${hash('sha1', inputs.join(), 'base64url')}"`;
}

export class TopologyCache {
  readonly #parts = new Map<Part, { readonly digest: string; readonly json: Promise<Buffer> }>();
  #expiry: NodeJS.Timeout | undefined;

  /** Returns the topology as of this call. */
  async read(state: ReadonlyState): Promise<Buffer> {
    this.keep();
    const head = Buffer.from(`{"revision":${state.meta.revision},"listeners":`);
    const [listeners, pools] = await Promise.all([this.#json(state, LISTENERS), this.#json(state, POOLS)]);
    return Buffer.concat([head, listeners, Buffer.from(',"pools":'), pools, Buffer.from('}')]);
  }

  /** Postpones the release of the cached JSON. */
  keep(): void {
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.clear(), RETAIN_MS).unref();
  }

  clear(): void {
    clearTimeout(this.#expiry);
    this.#parts.clear();
  }

  #json(state: ReadonlyState, part: Part): Promise<Buffer> {
    const digest = digestOf(state, part);
    const cached = this.#parts.get(part);
    if (cached?.digest === digest) return cached.json;
    const json = joinInSteps(part.json(state));
    this.#parts.set(part, { digest, json });
    return json;
  }
}

async function joinInSteps(pieces: Iterable<string>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let text = '';
  for (const piece of pieces) {
    text += piece;
    if (text.length < STEP_CHARS) continue;
    chunks.push(Buffer.from(text));
    text = '';
    await nextTurn();
  }
  return Buffer.concat([...chunks, Buffer.from(text)]);
}
