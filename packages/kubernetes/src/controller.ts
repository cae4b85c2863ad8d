/** Connects the watches, the translators and the status writer, and decides when each of them runs. */
import { setMaxListeners } from 'node:events';
import type { Outcome, Update } from '@flotilla/controlplane/provider';
import { readWithPrefix, reportWithPrefix } from './annotation-prefix.ts';
import { Cache, type Change } from './cache.ts';
import type { ApiClient } from './client/api-client.ts';
import { Reflector } from './client/reflector.ts';
import { ConfigMapWatch } from './config-maps.ts';
import { DesiredState, type Translators } from './desired-state.ts';
import { deniedMessage } from './gateway/backend-tls.ts';
import { COLLECTIONS, KINDS } from './kinds.ts';
import type { Membership } from './membership.ts';
import type { HostOwners } from './host-owners.ts';
import { StatusWriter } from './status-writer.ts';
import type { TranslatorOptions } from './translator.ts';

/** Collects the objects of one `kubectl apply` into few translations. */
const TRANSLATE_DELAY_MS = 20;
/** The pause after a translation, as a multiple of its duration. It leaves time for endpoints and status writes. */
const PAUSE_FACTOR = 3;
/** How often a delayed translation checks whether the statuses have been written. */
const STATUS_POLL_MS = 50;

export type Report =
  /** Updates are numbered from 1. */
  | { readonly type: 'update'; readonly update: Update; readonly sequence: number }
  | { readonly type: 'warning'; readonly message: string };

export interface Applied {
  readonly outcome: Outcome;
  /** The last update that the outcome includes. */
  readonly sequence: number;
}

export interface ControllerOptions {
  readonly client: ApiClient;
  readonly code: Translators;
  readonly options: TranslatorOptions;
  readonly owners?: HostOwners;
  readonly report: (report: Report) => void;
}

export class Controller {
  readonly #client: ApiClient;
  readonly #report: (report: Report) => void;
  readonly #cache = new Cache((change) => this.#onChange(change));
  readonly #configMaps: ConfigMapWatch;
  readonly #options: TranslatorOptions & { membership?: Membership };
  readonly #plainPools: Set<string>;
  readonly #allocatedIps: Map<string, string>;
  readonly #desired: DesiredState;
  readonly #writer: StatusWriter;
  readonly #abort = new AbortController();
  readonly #changedServices = new Set<string>();
  #haveNodesChanged = false;
  #translateTimer: NodeJS.Timeout | undefined;
  #refreshTimer: NodeJS.Timeout | undefined;
  #statusTimer: NodeJS.Timeout | undefined;
  #pausedUntilMs = 0;
  #sequence = 0;
  /** The last update that a translation caused. Statuses describe it, so they wait until it is committed. */
  #translatedSequence = Infinity;
  #applied: Applied | null = null;
  #areStatusesDue = false;
  #error: string | null = null;

  constructor({ client, code, options, owners, report }: ControllerOptions) {
    this.#client = client;
    this.#report = report;
    this.#plainPools = new Set(options.plainPools);
    this.#allocatedIps = new Map(options.allocatedIps);
    this.#options = { ...options, plainPools: this.#plainPools, allocatedIps: this.#allocatedIps };
    this.#configMaps = new ConfigMapWatch(client, this.#cache, () => this.#onChange({ type: 'objects' }));
    this.#desired = new DesiredState(code, this.#cache, this.#options, owners);
    const warn = (message: string): void => report({ type: 'warning', message });
    this.#writer = new StatusWriter({ client, apiOf: (kind) => this.#cache.apiOf(kind), warn });
    const { signal } = this.#abort;
    setMaxListeners(KINDS.length, signal);
    for (const kind of KINDS)
      void new Reflector(client, readWithPrefix(COLLECTIONS[kind], options), this.#cache.sink(kind)).run(signal);
  }

  applied(applied: Applied): void {
    // Endpoint changes are committed often, and rarely change the outcome.
    this.#areStatusesDue ||= JSON.stringify(applied.outcome) !== JSON.stringify(this.#applied?.outcome);
    this.#applied = applied;
    this.#allocatedIps.clear();
    for (const [name, ip] of Object.entries(applied.outcome.addresses)) this.#allocatedIps.set(name, ip);
    this.#writeStatuses();
    this.#sendError();
  }

  setMembership(membership: Membership): void {
    this.#options.membership = membership;
    this.#onChange({ type: 'objects' });
  }

  close(): void {
    this.#abort.abort();
    this.#configMaps.close();
    clearTimeout(this.#translateTimer);
    clearTimeout(this.#refreshTimer);
    clearTimeout(this.#statusTimer);
    this.#writer.close();
    this.#client.close();
  }

  #onChange(change: Change): void {
    if (this.#abort.signal.aborted) return;
    if (change.type === 'denied') {
      const consequence =
        change.kind === 'ListenerSettings' || change.kind === 'RouteFilter'
          ? `Until then, new and changed ${change.kind} objects have no effect.`
          : 'Until then, Gateways refuse backends that may need TLS, unless they are already in use.';
      this.#report({ type: 'warning', message: `${deniedMessage(COLLECTIONS[change.kind].plural)} ${consequence}` });
      return;
    }
    // Each status that is written returns as a change. Translating after each of thousands would only create garbage.
    if (change.type === 'status' && this.#writer.isBusy) {
      this.#statusTimer ??= setTimeout(() => this.#onStatusTimer(), STATUS_POLL_MS);
      return;
    }
    if (change.type === 'objects' || change.type === 'status') {
      const delayMs = Math.max(TRANSLATE_DELAY_MS, this.#pausedUntilMs - performance.now());
      this.#translateTimer ??= setTimeout(() => this.#translate(), delayMs);
      return;
    }
    if (this.#desired.isOutdatedBy(change)) this.#onChange({ type: 'objects' });
    if (change.type === 'slice') this.#changedServices.add(change.service);
    this.#haveNodesChanged ||= change.type === 'nodes';
    this.#refreshTimer ??= setTimeout(() => this.#refresh(), 0);
  }

  #onStatusTimer(): void {
    this.#statusTimer = undefined;
    this.#onChange({ type: 'status' });
  }

  #translate(): void {
    this.#translateTimer = undefined;
    if (!this.#cache.isComplete || !this.#configMaps.reconcile()) return;
    const startedMs = performance.now();
    const update = this.#desired.translate();
    this.#send(update);
    this.#recordPlainPools(update);
    if (update !== null) this.#translatedSequence = this.#sequence;
    // A complete update clears the error in the reconciler.
    if (update?.type === 'complete') this.#error = null;
    this.#areStatusesDue = true;
    this.#writeStatuses();
    this.#sendError();
    this.#pausedUntilMs = performance.now() + PAUSE_FACTOR * (performance.now() - startedMs);
  }

  #recordPlainPools(update: Update | null): void {
    if (update === null || update.type === 'error') return;
    if (update.type === 'complete') this.#plainPools.clear();
    else for (const { kind, name } of update.removed) if (kind === 'pool') this.#plainPools.delete(name);
    for (const { kind, name, value } of update.resources)
      if (kind === 'pool' && !value.upstream?.tls) this.#plainPools.add(name);
  }

  #refresh(): void {
    this.#refreshTimer = undefined;
    this.#send(this.#desired.refreshEndpoints(this.#haveNodesChanged ? undefined : this.#changedServices));
    this.#changedServices.clear();
    this.#haveNodesChanged = false;
    this.#sendError();
  }

  #writeStatuses(): void {
    if (!this.#areStatusesDue || this.#applied === null || this.#applied.sequence < this.#translatedSequence) return;
    this.#areStatusesDue = false;
    // The API server stores whole seconds.
    const now = new Date().toISOString().replace(/\.\d+/, '');
    this.#writer.set(reportWithPrefix(this.#desired.updates(this.#applied.outcome, now), this.#options), now);
  }

  #sendError(): void {
    const message = this.#cache.error ?? this.#desired.error;
    if (message !== this.#error) this.#send({ type: 'error', message });
    this.#error = message;
  }

  #send(update: Update | null): void {
    if (update !== null) this.#report({ type: 'update', update, sequence: ++this.#sequence });
  }
}
