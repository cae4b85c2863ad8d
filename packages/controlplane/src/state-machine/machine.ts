/**
 * The replicated state machine behind raft's port: applies committed entries, answers digests, is captured and restored, and
 * tells its listeners once per batch what changed. The one place around the pure state that awaits anything.
 */
import type { Entry, EntryKind, SnapshotMeta, StateMachine } from '@flotilla/raft';
import { featureLevel } from '../limits.ts';
import { ChangeSet } from '../state/change-set.ts';
import { clusterLevel } from '../state/feature-level.ts';
import { INSPECTIONS_MAX_COUNT, RESTORE_SLICE_BYTES } from '../state/limits.ts';
import type { Changes, CommandResult, SectionDigest } from '../state/result.ts';
import type { ReadonlyState, State } from '../state/state.ts';
import { advance, applyCommandBytes } from './apply.ts';
import { stateDigest } from './digest.ts';
import { inspect } from './inspect.ts';
import { Leadership } from './leadership.ts';
import { emptyState } from './registry.ts';
import { captureState, SnapshotReader } from './snapshot.ts';

/** Kind of an entry that carries a command. Spelled here so that the simulator's imports stay free of sockets and disks. */
const NORMAL: typeof EntryKind.normal = 0;

/** What one batch of entries did. */
export interface Applied {
  /** The last index applied. */
  readonly index: number;
  readonly revision: number;
  readonly logTimeMs: number;
  /** One per entry; undefined for those that carry no command. */
  readonly results: readonly (CommandResult | undefined)[];
  readonly changes: Changes;
  /** The whole state was replaced by a snapshot: everything may have changed, and `changes` is empty. */
  readonly restored: boolean;
}

const LONG_COMMAND_BYTES = 65_536;

export interface MachineOptions {
  /** Awaited between slices of snapshot work: gives the event loop a turn. */
  readonly pause?: () => Promise<void>;
  /** The same on every node, and a million where it is not given. Less for small worlds of tests. */
  readonly pinsMaxCount?: number;
  /** What this version speaks. Less only where an older one is played. */
  readonly featureLevel?: number;
}

export class ClusterStateMachine implements StateMachine {
  #state: State;
  readonly #featureLevel: number;
  readonly #pinsMaxCount: number | undefined;
  readonly #pause: () => Promise<void>;
  readonly #inspections = new Map<string, readonly SectionDigest[]>();
  readonly #listeners = new Set<(applied: Applied) => void>();
  /** Called before a command that is large, with its size, or that works on the whole configuration, with 0. */
  beforeLongStep: (commandBytes: number) => void = () => undefined;
  readonly #leadership = new Leadership();

  constructor(options: MachineOptions = {}) {
    this.#pinsMaxCount = options.pinsMaxCount;
    this.#featureLevel = options.featureLevel ?? featureLevel;
    this.#state = emptyState(options.pinsMaxCount);
    this.#pause = options.pause ?? (() => Promise.resolve());
  }

  /** The state now. A restore replaces it: ask anew rather than keep it. */
  get state(): ReadonlyState {
    return this.#state;
  }

  /** Calls `listener` after every batch and restore, synchronously. Returns what stops it. */
  onApplied(listener: (applied: Applied) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  apply(entries: readonly Entry[]): readonly (CommandResult | undefined)[] {
    const changes = new ChangeSet();
    changes.beforeLongStep = () => this.beforeLongStep(0);
    const results = entries.map((entry) => {
      this.#demandNext(entry.index);
      advance(this.#state, entry);
      if (entry.kind !== NORMAL) return undefined;
      if (entry.data.length >= LONG_COMMAND_BYTES) this.beforeLongStep(entry.data.length);
      const before = changes.fenced.length;
      const result = applyCommandBytes(this.#state, entry.data, changes);
      if (changes.fenced.length > before) this.#inspect(changes.fenced.at(-1) ?? '');
      if (changes.tickedBy !== '') this.#noteLeader(entry, changes);
      return result;
    });
    this.#demandLevel();
    if (entries.length > 0) this.#tell(results, changes, false);
    return results;
  }

  #noteLeader({ index, term }: Entry, changes: ChangeSet): void {
    const { logTimeMs: timeMs } = this.#state.meta;
    const led = this.#leadership.ticked({ index, timeMs, term, author: changes.tickedBy });
    if (led !== null) changes.happened.push(led);
    changes.tickedBy = '';
  }

  /** An entry on a state that is not its own would give another state than that of the others, for good. Ends the node. */
  #demandNext(index: number): void {
    const applied = this.#state.meta.index;
    if (index === applied + 1) return;
    throw new Error(
      `entry ${index} does not follow the state at index ${applied} and was not applied; restart the node to read its state from disk`,
    );
  }

  /** The log has left this version behind: to go on would mean to refuse what the others take. Ends the node. */
  #demandLevel(): void {
    const level = clusterLevel(this.#state);
    if (level <= this.#featureLevel) return;
    const speaks = `this version supports only level ${this.#featureLevel}`;
    throw new Error(`the cluster uses feature level ${level}, ${speaks}: install the version of the other members`);
  }

  /** What this state looked like at the entry that fenced the node; undefined where that was too long ago. */
  inspection(id: string): readonly SectionDigest[] | undefined {
    return this.#inspections.get(id);
  }

  #inspect(id: string): void {
    this.#inspections.delete(id);
    this.#inspections.set(id, inspect(this.#state));
    if (this.#inspections.size <= INSPECTIONS_MAX_COUNT) return;
    for (const oldest of this.#inspections.keys()) return void this.#inspections.delete(oldest);
  }

  digest(): string {
    return stateDigest(this.#state);
  }

  /** Debug only: one number of this replica's state becomes another one, as a bug or a faulty memory could do it. */
  diverge(by = 1): void {
    const [first] = this.#state.backends.entries();
    if (first === undefined) this.#state.meta.slotCursor += by;
    else {
      const [key, row] = first;
      this.#state.backends.set(key, { ...row, config: { ...row.config, weight: row.config.weight ^ by } });
    }
  }

  capture(): { readonly sizeBytes: number; readonly digest: string; readonly chunks: AsyncIterable<Uint8Array> } {
    const { sizeBytes, digest, slices } = captureState(this.#state);
    return { sizeBytes, digest, chunks: this.#inTurns(slices) };
  }

  async *#inTurns(slices: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for (const slice of slices) {
      yield slice;
      await this.#pause();
    }
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const reader = new SnapshotReader(this.#pinsMaxCount);
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += RESTORE_SLICE_BYTES) {
        reader.push(chunk.subarray(at, at + RESTORE_SLICE_BYTES));
        await this.#pause();
      }
    }
    const state = reader.finish();
    if (state.meta.index !== meta.index) {
      throw new Error(`snapshot: it is of index ${state.meta.index}, not ${meta.index}`);
    }
    this.#state = state;
    this.#leadership.forget();
    this.#demandLevel();
    this.#tell([], new ChangeSet(), true);
  }

  #tell(results: readonly (CommandResult | undefined)[], changes: ChangeSet, restored: boolean): void {
    const { index, revision, logTimeMs } = this.#state.meta;
    const applied: Applied = { index, revision, logTimeMs, results, changes: changes.toChanges(), restored };
    for (const listener of this.#listeners) listener(applied);
  }
}
