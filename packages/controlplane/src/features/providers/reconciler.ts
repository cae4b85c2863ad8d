/**
 * Makes the replicated state follow the updates of one provider. It proposes only differences, one batch at a time:
 * the first change goes out at once, and those that arrive meanwhile share the next batch.
 */
import { createHash } from 'node:crypto';
import { setImmediate as immediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { TEXT_MAX_CHARS } from '../../state-machine/index.ts';
import { backOff } from './backoff.ts';
import { COMMIT_RETRY_MAX_MS, MESSAGE_MAX_CHARS } from './limits.ts';
import { PendingChanges } from './pending-changes.ts';
import type { Outcome, Update } from './provider.ts';
import type { ResourceStore } from './resource-store.ts';
import { type Problem, PROBLEMS_MAX_COUNT } from './state/reports.ts';
import type { ResourceKey } from './state/resources.ts';

export interface ReconcilerOptions<R> {
  readonly store: ResourceStore<R>;
  /** Resolves once the local state includes everything that is committed. */
  readonly catchUp: () => Promise<void>;
  readonly onApplied: (outcome: Outcome) => void;
  /** Called before each retry. `failures` counts the consecutive failures before this one. */
  readonly onFailure: (error: unknown, failures: number) => void;
  /** While this returns true, updates are only collected. Call `resync` afterwards. */
  readonly isPaused?: () => boolean;
  readonly signal: AbortSignal;
}

export class Reconciler<R extends ResourceKey> {
  readonly #options: ReconcilerOptions<R>;
  readonly #pending: PendingChanges<R>;
  /** Whether the current watch has reported everything that the source has. */
  #isListed = false;
  /** Empty if the source is reachable. Null until the provider reports either, so that a stored error stays until then. */
  #error: string | null = null;
  #problems: readonly Problem[] = [];
  #origin = '';
  #isRunning = false;
  #hasWork = false;
  /** The outcome that the provider knows, or null if it has sent resources since. */
  #reported: Outcome | null = null;

  constructor(options: ReconcilerOptions<R>) {
    this.#options = options;
    this.#pending = new PendingChanges(options.store);
  }

  accept(update: Update<R>): void {
    if (update.type === 'error')
      this.#error = update.message === null ? '' : shortened(update.message || 'unknown error');
    else this.#reported = null;
    if (update.type === 'changed')
      this.#pending.change(update.resources.map(withBoundedName), update.removed.map(withBoundedName));
    if (update.type === 'complete') {
      this.#pending.replace(update.resources.map(withBoundedName));
      this.#problems = (update.problems ?? [])
        .slice(0, PROBLEMS_MAX_COUNT)
        .map(({ object, reason }) => ({ object: shortened(object), reason: shortened(reason) }));
      this.#origin = update.origin ?? '';
      this.#isListed = true;
      this.#error = '';
    }
    this.wake();
  }

  /** The watch has ended. Nothing is removed until the next one has listed the source. */
  interrupt(message: string): void {
    this.#isListed = false;
    this.accept({ type: 'error', message });
  }

  /** Compares all resources again, in case something else has changed them. Stale resources are not restored. */
  resync(): void {
    if (this.#mayRemove) this.#pending.recheck();
    this.wake();
  }

  /** Commits what is pending, and then reports the outcome if it has changed. */
  wake(): void {
    this.#hasWork = true;
    if (this.#isRunning || this.#options.isPaused?.() === true) return;
    this.#isRunning = true;
    void this.#run();
  }

  get #mayRemove(): boolean {
    return this.#isListed && this.#error === '';
  }

  async #run(): Promise<void> {
    const { catchUp, onFailure, signal } = this.#options;
    let failures = 0;
    while (this.#hasWork && !signal.aborted) {
      // Leaves the caller's stack, which may be applying the log, and lets other work run between batches.
      await immediate();
      try {
        if (failures > 0) {
          await catchUp();
          this.#pending.recheck();
        }
        await this.#step();
        failures = 0;
      } catch (error) {
        this.#hasWork = true;
        if (!signal.aborted) onFailure(error, failures);
        await backOff(failures++, COMMIT_RETRY_MAX_MS, signal);
      }
    }
    this.#isRunning = false;
  }

  async #step(): Promise<void> {
    const { store, signal } = this.#options;
    signal.throwIfAborted();
    this.#hasWork = false;
    const error = this.#error;
    // The report goes first, because it is how a provider with resources is found, also after it was disabled.
    if (error !== null)
      await store.report?.({ condition: error === '' ? 'running' : 'failing', error, problems: this.#problems });
    signal.throwIfAborted();
    const batch = this.#pending.takeBatch(this.#mayRemove);
    try {
      if (batch.put.length + batch.removed.length > 0) await store.commit(batch);
    } catch (failure) {
      this.#pending.putBack(batch);
      throw failure;
    }
    signal.throwIfAborted();
    if (!this.#pending.isEmpty(this.#mayRemove)) this.#hasWork = true;
    else if (this.#isListed) this.#report();
    if (this.#mayRemove && this.#pending.isEmpty(true)) await store.confirm?.(this.#origin);
  }

  #report(): void {
    const outcome = this.#options.store.outcome?.();
    if (outcome === undefined || isDeepStrictEqual(outcome, this.#reported)) return;
    this.#options.onApplied(outcome);
    this.#reported = outcome;
  }
}

const shortened = (text: string): string => text.slice(0, MESSAGE_MAX_CHARS);

/** The state machine would refuse a whole batch because of one name that is too long. */
function withBoundedName<K extends ResourceKey>(key: K): K {
  if (key.name.length <= TEXT_MAX_CHARS) return key;
  return { ...key, name: `${shortened(key.name)} ${createHash('sha256').update(key.name).digest('hex')}` };
}
