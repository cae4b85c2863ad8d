/**
 * The pins that this node's proxy threads have proposed and that are not committed yet. They are stored in a second
 * table in shared memory, so that sessions begin, continue and move on all threads without a quorum. Each pin is
 * proposed until the log has accepted or rejected it, which merges the table into the cluster's after an outage.
 *
 * In this table, `expiresS` is monotonic time, and `revision` holds the merge flags and a countdown: the number of passes
 * with a quorum before the pin is proposed again.
 */
import {
  backendOf,
  hashWords,
  newPinKey,
  PIN_MERGE_FLAGS,
  PIN_NEEDED,
  PIN_PROPOSAL_WORDS,
  type PendingPinsView,
} from '@flotilla/shared';
import { FULL_MESH_MAX_COUNT, isFullMesh } from '../../state/full-mesh.ts';
import { PIN_PARTITIONS_COUNT, type ReadonlyState } from '../../state-machine/index.ts';
import { PinStore } from '../../state/pin-store.ts';
import { PIN_BATCH_MS } from './limits.ts';
import { PinBroker } from './pin-broker.ts';
import { isSweepPaused, MERGE_GRACE_MS, pinAffinity, pinSeconds } from './state/pinning.ts';

/** The interval at which the owner must call `round`. */
export const PENDING_ROUND_MS = 250;
const PENDING_MAX_COUNT = 262_144;
/** A pass over the whole table takes four rounds. */
const ROUND_PARTITIONS_COUNT = PIN_PARTITIONS_COUNT / 4;
const SLOT = PIN_PROPOSAL_WORDS - 1;

export interface PendingPinsOptions {
  readonly state: () => ReadonlyState;
  readonly hasQuorum: () => boolean;
  /** Monotonic time. */
  readonly nowMs: () => number;
  /** Resolves when this node has applied the command. */
  readonly propose: (items: Int32Array) => Promise<unknown>;
  readonly publish: (view: PendingPinsView) => void;
  readonly onSkipped: (count: number) => void;
}

export class PendingPins {
  readonly #options: PendingPinsOptions;
  readonly #table: PinStore;
  readonly #broker: PinBroker;
  readonly #key = newPinKey();
  #partition = 0;
  #graceUntilMs = 0;
  #view: PendingPinsView | null = null;

  constructor(options: PendingPinsOptions) {
    this.#options = options;
    this.#table = new PinStore(Math.min(PENDING_MAX_COUNT, options.state().pins.maxCount));
    this.#broker = new PinBroker({
      propose: (items) => this.#commit(items),
      isPaused: () => !options.hasQuorum(),
      // Every node applies each command, so their total rate must not grow with the number of nodes.
      extraDelayMs: () =>
        isFullMesh(options.state()) ? 0 : PIN_BATCH_MS * (options.state().members.size / FULL_MESH_MAX_COUNT - 1),
      onSkipped: options.onSkipped,
    });
  }

  /** Takes the proposals of a proxy thread. `skipped` is the number of pins that the thread has already dropped. */
  offer(words: Int32Array, skipped: number): void {
    const hasQuorum = this.#options.hasQuorum();
    // The first view has no table, which tells the threads to hand over the pins of a previous control thread.
    if (this.#view === null) this.#publish(hasQuorum);
    const isShedding = hasQuorum && this.#broker.flooded;
    const due = new Int32Array(words.length);
    let used = 0;
    for (let at = 0; at + PIN_PROPOSAL_WORDS <= words.length; at += PIN_PROPOSAL_WORDS) {
      const word = this.#load(words, at);
      const isShed = isShedding && (word & PIN_NEEDED) === 0;
      if (!isShed && !this.#store(word, hasQuorum)) continue;
      for (let offset = 0; offset < PIN_PROPOSAL_WORDS; offset++) due[used++] = words[at + offset] ?? 0;
    }
    this.#broker.offer(due.subarray(0, used), skipped);
    this.#publish(hasQuorum);
  }

  /** Expires the pins of the next partitions, and proposes those that are due. */
  round(): void {
    const hasQuorum = this.#options.hasQuorum();
    this.#publish(hasQuorum);
    const nowS = pinSeconds(this.#options.nowMs());
    for (let left = ROUND_PARTITIONS_COUNT; left > 0 && this.#table.size > 0; left--) {
      if (hasQuorum && this.#broker.flooded) return;
      const live: number[] = [];
      this.#table.sweep(this.#partition, (pin) => {
        if (pin.expiresS < nowS) return true;
        if (hasQuorum) live.push(pin.pool, ...pin.words, pin.backend);
        return false;
      });
      this.#countDown(live);
      this.#partition = (this.#partition + 1) % PIN_PARTITIONS_COUNT;
    }
  }

  close(): void {
    this.#broker.close();
  }

  /** Reads a proposal's key into `#key`, and returns its slot with the flags. */
  #load(words: ArrayLike<number>, at: number): number {
    const key = this.#key;
    key.pool = words[at] ?? 0;
    for (let word = 0; word < 4; word++) key.words[word] = words[at + 1 + word] ?? 0;
    key.hash = hashWords(key);
    return words[at + SLOT] ?? 0;
  }

  /** Stores the proposal for `#key`. Returns true if it must be passed to the broker now. */
  #store(word: number, hasQuorum: boolean): boolean {
    const [state, key, backend] = [this.#options.state(), this.#key, backendOf(word)];
    const affinity = pinAffinity(state, backend, key.pool);
    // After a restart of the control thread, the state can be older than the proxy threads' table.
    if (affinity === null) return true;
    const replaces = word & PIN_MERGE_FLAGS;
    const expiresS = pinSeconds(this.#options.nowMs() + affinity.ttlMs);
    const before = this.#table.get(key);
    if (before !== null && replaces === 0 && pinAffinity(state, before.backend, key.pool) !== null) {
      if (before.backend === backend) this.#table.set(key, { backend, expiresS, revision: before.revision });
      return false;
    }
    if (before === null) this.#table.makeRoom(key);
    const isStored = this.#table.set(key, { backend, expiresS, revision: replaces | Number(hasQuorum) });
    return !isStored || hasQuorum;
  }

  #countDown(words: readonly number[]): void {
    const due: number[] = [];
    for (let at = 0; at < words.length; at += PIN_PROPOSAL_WORDS) {
      this.#load(words, at);
      const pin = this.#table.get(this.#key);
      if (pin === null) continue;
      const { backend, expiresS, revision } = pin;
      if ((revision & ~PIN_MERGE_FLAGS) > 0) this.#table.set(this.#key, { backend, expiresS, revision: revision - 1 });
      else due.push(pin.pool, ...pin.words, backend | revision | PIN_NEEDED);
    }
    this.#broker.offer(Int32Array.from(due), 0);
  }

  async #commit(items: Int32Array): Promise<void> {
    const { state, propose, onSkipped } = this.#options;
    await propose(items);
    const { pins } = state();
    let rejected = 0;
    for (let at = 0; at < items.length; at += PIN_PROPOSAL_WORDS) {
      const word = this.#load(items, at);
      if (pins.size >= pins.maxCount && pins.get(this.#key) === null) rejected += 1;
      const pin = this.#table.get(this.#key);
      // A pin that was moved or learned while the command was in flight is still pending.
      if (pin?.backend === backendOf(word) && ((pin.revision ^ word) & PIN_MERGE_FLAGS) === 0)
        this.#table.delete(this.#key);
    }
    if (rejected > 0) onSkipped(rejected);
  }

  #publish(hasQuorum: boolean): void {
    const [state, nowMs] = [this.#options.state(), this.#options.nowMs()];
    if (!hasQuorum && state.pins.size > 0) this.#graceUntilMs = nowMs + MERGE_GRACE_MS;
    const isExpiryPaused = nowMs < this.#graceUntilMs || isSweepPaused(state);
    const { memory } = this.#table;
    const last = this.#view;
    if (last?.memory === memory && last.hasQuorum === hasQuorum && last.isExpiryPaused === isExpiryPaused) return;
    this.#view = { memory, hasQuorum, isExpiryPaused };
    this.#options.publish(this.#view);
  }
}
