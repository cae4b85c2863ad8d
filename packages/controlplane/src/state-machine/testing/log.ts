/**
 * An in-memory log for state machine tests. It applies commands, advances log time and keeps the entries for replay.
 */
import type { Entry } from '@flotilla/raft';
import { FEATURE_LEVEL } from '../../limits.ts';
import { checkState } from '../check-state.ts';
import { encodeCommand } from '../codec.ts';
import type { Command } from '../../state/commands.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import { type Applied, ClusterStateMachine } from '../machine.ts';
import type { CommandResult } from '../../state/result.ts';
import type { ReadonlyState } from '../../state/state.ts';

type WithoutVersion<T> = T extends unknown ? Omit<T, 'v'> : never;
export type TestCommand = WithoutVersion<Command>;

/** Small, so that tests sometimes fill the pin table and use little memory. */
export const TEST_PINS_MAX_COUNT = 24;

const START_MS = 1_000_000;
/** Invariants are checked after every entry if the state has at most this many backends. */
const CHECKED_MAX_COUNT = 50;

export class TestLog {
  readonly machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  readonly entries: Entry[] = [];
  readonly applied: Applied[] = [];
  /** Enables the invariant checks, which account for most of the cost of an entry. */
  isChecked = true;
  /** Members poll each other at the API addresses that they announce, unless these are empty. */
  announcesApi = true;
  readonly #level: number;
  #stampMs = START_MS;

  /** `level` is the feature level that the simulated nodes support. */
  constructor(level = FEATURE_LEVEL) {
    this.#level = level;
    this.machine.onApplied((applied) => this.applied.push(applied));
  }

  get state(): ReadonlyState {
    return this.machine.state;
  }

  get nowMs(): number {
    return this.#stampMs;
  }

  /** Advances log time with one tick per second, as a leader would. */
  wait(ms: number): void {
    for (let left = ms; left > 0; left -= 1_000) {
      this.#stampMs += Math.min(left, 1_000);
      this.run({ type: 'tick' });
    }
  }

  /** Advances the clock without a tick. The state sees the new time with the next entry. */
  pass(ms: number): void {
    this.#stampMs += ms;
  }

  /** Advances log time in one jump, followed by a single tick. */
  leap(ms: number): void {
    this.#stampMs += ms;
    this.run({ type: 'tick' });
  }

  run(command: TestCommand): CommandResult {
    return this.append(encodeCommand({ v: 1, ...command } as Command, clusterLevel(this.state)));
  }

  /** Appends and applies an entry with arbitrary bytes and kind. */
  append(data: Uint8Array, kind: Entry['kind'] = 0): CommandResult {
    const index = (this.entries.at(-1)?.index ?? 0) + 1;
    const entry: Entry = { index, term: 1, kind, stampMs: this.#stampMs, origin: 'n1#test', seq: index, data };
    this.entries.push(entry);
    const result = this.machine.apply([entry])[0];
    if (this.isChecked && this.state.backends.size <= CHECKED_MAX_COUNT) {
      const violations = checkState(this.state);
      if (violations.length > 0) throw new Error(`entry ${index}: ${violations.join('; ')}`);
    }
    return result ?? { ok: true, index, revision: this.state.meta.revision, changed: false };
  }

  /** Announces the nodes, marks them ready and raises the cluster to their feature level. */
  join(...ids: string[]): void {
    for (const id of ids) {
      this.announce(id, this.#level);
      this.run({ type: 'member.status', id, ready: true, reasons: [] });
    }
    this.run({ type: 'features.raise', level: this.#level });
  }

  announce(id: string, level: number): CommandResult {
    const replica = `${id}#1`;
    const addresses = { raft: `${id}:7500`, api: this.announcesApi ? `${id}:7400` : '' };
    return this.run({ type: 'member.announce', id, replica, ...addresses, version: '0.1.0', featureLevel: level });
  }

  /** Reports a node's health observations for backends given as `pool/id`. */
  observe(node: string, ok: boolean, ...keys: string[]): CommandResult {
    const observations = keys.map((key) => {
      const [pool = '', backend = ''] = key.split('/');
      return { pool, backend, ok, latencyMs: 1, detail: ok ? '200' : 'connect refused', atMs: this.nowMs };
    });
    return this.run({ type: 'observe', node, incarnation: '1', observations });
  }

  verdict(key: string): string | undefined {
    return this.state.verdicts.get(key)?.verdict;
  }
}

/**
 * Builds a document with one listener and one pool with backends `b1`, `b2` and so on. `pool` overrides the pool's
 * fields.
 */
export function sampleDocument(backends: number, pool: object = {}): Record<string, unknown> {
  return {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] }],
    pools: [
      {
        name: 'api',
        backends: Array.from({ length: backends }, (_, at) => ({ id: `b${at + 1}`, address: `10.0.0.${at + 1}:80` })),
        ...pool,
      },
    ],
  };
}
