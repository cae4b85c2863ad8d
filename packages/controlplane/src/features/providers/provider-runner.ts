/** Runs one provider and its reconciler for as long as this node is responsible for it, and restarts it if it fails. */
import { errorText } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backOff } from './backoff.ts';
import type { ProviderDefinition } from './definition.ts';
import { RESTART_MAX_MS, RESYNC_MS } from './limits.ts';
import type { Provider, Update } from './provider.ts';
import { Reconciler } from './reconciler.ts';
import type { ResourceStore } from './resource-store.ts';
import type { ResourceKey } from './state/resources.ts';

/** Fewer consecutive failures are usual during an election, and are logged at debug level only. */
const FAILURES_BEFORE_WARNING = 5;

export interface ProviderRunnerOptions<R> extends Pick<ProviderDefinition, 'name' | 'scope'> {
  readonly load: () => Promise<Provider<R>>;
  readonly store: ResourceStore<R>;
  readonly host: ClusterHost;
  readonly log: Logger;
  /** Receives each update before it is committed. */
  readonly onUpdate?: (update: Update<R>) => void;
}

interface Run<R extends ResourceKey> {
  readonly term: number;
  readonly abort: AbortController;
  readonly reconciler: Reconciler<R>;
  readonly resyncTimer: NodeJS.Timeout;
  provider: Provider<R> | null;
  /** The error that the provider has reported last, or null. */
  error: string | null;
}

export class ProviderRunner<R extends ResourceKey> {
  readonly #options: ProviderRunnerOptions<R>;
  #run: Run<R> | null = null;
  #isStopped = false;
  #mayCommit = false;

  constructor(options: ProviderRunnerOptions<R>) {
    this.#options = options;
    const { host, scope } = options;
    // Followers forward proposals, so a previous leader could otherwise overwrite the work of its successor.
    if (scope === 'leader')
      host.raft.on('role', ({ role, term }) => {
        if (role !== 'leader' || term !== this.#run?.term) this.#endRun();
      });
    // The listing of a node is confirmed once in each term.
    else host.raft.on('role', () => this.checkOutcome());
  }

  /** Does nothing if the provider is running. Call it periodically, once this node has caught up. */
  start(): void {
    const wasPaused = !this.#mayCommit;
    this.#mayCommit = true;
    if (wasPaused) this.resync();
    this.startReading();
  }

  /** Runs the provider, which needs no quorum. Nothing is committed before `start`. */
  startReading(): void {
    const { name, scope, store, host, log } = this.#options;
    if (this.#run !== null || this.#isStopped) return;
    const { role, term } = host.status();
    if (scope === 'leader' && role !== 'leader') return;
    const abort = new AbortController();
    const reconciler = new Reconciler({
      store,
      catchUp: () => host.read('linearizable'),
      onApplied: (outcome) => this.#run?.provider?.applied?.(outcome),
      onFailure(error, failures) {
        const text = 'cannot commit the resources of a provider yet; retrying';
        logFailure(log, error, text, { provider: name });
        if (failures === FAILURES_BEFORE_WARNING) log.warn({ provider: name, reason: errorText(error) }, text);
      },
      isPaused: () => !this.#mayCommit,
      signal: abort.signal,
    });
    const resyncTimer = setInterval(() => reconciler.resync(), RESYNC_MS);
    this.#run = { term, abort, reconciler, resyncTimer, provider: null, error: null };
    void this.#keepWatching(this.#run);
  }

  /** Call it when the replicated state may have accepted or rejected resources, or changed their addresses. */
  checkOutcome(): void {
    this.#run?.reconciler.wake();
  }

  /** Call it when another node may have changed the stored resources. */
  resync(): void {
    this.#run?.reconciler.resync();
  }

  /** Stops the provider for good. Its resources stay. */
  stop(): void {
    this.#isStopped = true;
    this.#endRun();
  }

  #endRun(): void {
    clearInterval(this.#run?.resyncTimer);
    this.#run?.abort.abort();
    this.#run = null;
  }

  async #keepWatching(run: Run<R>): Promise<void> {
    const { name, log } = this.#options;
    const { signal } = run.abort;
    for (let failures = 0; !signal.aborted; failures++) {
      const startedMs = performance.now();
      const reason = await this.#watch(run).then(
        () => 'it stopped unexpectedly',
        (error: unknown) => {
          logFailure(log, error, 'a provider has failed', { provider: name });
          return errorText(error);
        },
      );
      if (signal.aborted) return;
      if (performance.now() - startedMs > RESTART_MAX_MS) failures = 0;
      log.warn({ provider: name, reason }, 'a provider has failed; keeping its resources and restarting it');
      this.#options.onUpdate?.({ type: 'error', message: reason });
      run.reconciler.interrupt(reason);
      await backOff(failures, RESTART_MAX_MS, signal);
    }
  }

  async #watch(run: Run<R>): Promise<void> {
    // A watch that fails must release its connections and threads before the next one starts.
    const attempt = new AbortController();
    const signal = AbortSignal.any([run.abort.signal, attempt.signal]);
    try {
      run.provider ??= await this.#options.load();
      signal.throwIfAborted();
      for await (const update of run.provider.watch(signal)) {
        signal.throwIfAborted();
        this.#logError(run, update);
        this.#options.onUpdate?.(update);
        run.reconciler.accept(update);
      }
    } finally {
      attempt.abort();
    }
  }

  #logError(run: Run<R>, update: Update<R>): void {
    if (update.type === 'changed') return;
    const { name: provider, log } = this.#options;
    const reason = update.type === 'error' ? update.message : null;
    if (reason === run.error) return;
    run.error = reason;
    if (reason === null) log.info({ provider }, 'a provider has recovered');
    else log.warn({ provider, reason }, 'a provider cannot read its source; keeping its resources');
  }
}
