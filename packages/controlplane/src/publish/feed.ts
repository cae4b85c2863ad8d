/**
 * Turns changes of the replicated state into updates for the proxy threads: a snapshot of the listeners, pools and
 * certificates that changed, or a small delta if only the weights, states or verdicts of backends changed. The changes
 * of one batch of entries are sent together. Deltas are batched for longer unless a client is waiting, because each
 * message wakes every proxy thread.
 *
 * Nothing is published until the state has reached the commit index known at startup, so that log replay does not serve
 * outdated configurations.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type BackendDelta,
  eachList,
  LIST_NAMES,
  type ListName,
  type RemovedNames,
  type RoutingSnapshot,
} from '@flotilla/shared';
import { readServedList, servedCertificate } from '../features/configuration/state/index.ts';
import { PUBLISH_CLOCK_LAG_MS, PUBLISH_DELAY_MS, PUBLISH_EVERY_MS } from '../limits.ts';
import type { CertificateOpener } from '../secrets/certificate-opener.ts';
import type { SecretOpener } from '../secrets/secret-opener.ts';
import {
  backendDelta,
  type BackendKey,
  callHooks,
  type Changes,
  compileRouting,
  IdentityHeaders,
  type ReadonlyState,
} from '../state-machine/index.ts';
import type { Publisher, Withheld } from './publisher.ts';

export interface FeedOptions {
  readonly state: () => ReadonlyState;
  readonly publisher: Publisher;
  readonly opener: CertificateOpener;
  readonly secrets: SecretOpener;
  /** Receives the same snapshots as the proxy threads, but including withheld backends. See `RoutingUpdate`. */
  readonly onSnapshot: (snapshot: RoutingSnapshot, removed?: RemovedNames) => void;
}

export class Feed {
  readonly #options: FeedOptions;
  #opened = false;
  #scheduled = false;
  /** True if a delta is waiting to be published. */
  #delayed = false;
  /** Publishes the pending delta, unless it has been flushed by then. */
  #timer: NodeJS.Timeout | null = null;
  /** When the last delta was published. */
  #publishedMs = -Infinity;
  /** Log time minus monotonic time at the last publication. The proxy threads extrapolate from it. */
  #clockOffsetMs = Infinity;
  /** The items that the next snapshot must contain, or null if no snapshot is due. */
  #due: 'all' | Record<ListName, Set<string>> | null = null;
  /** True if the next snapshot must contain the features' own parts. */
  #arePartsDue = false;
  readonly #backends = new Map<string, BackendKey>();
  #cached: RoutingSnapshot | null = null;
  /** As of the last published snapshot. */
  #identities: IdentityHeaders | undefined;
  #accepts = true;
  #publishedIndex = 0;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  /** Error messages for the certificates and secrets that this node cannot decrypt. */
  get errors(): readonly string[] {
    return [...this.#options.opener.errors, ...this.#options.secrets.errors];
  }

  get opened(): boolean {
    return this.#opened;
  }

  /** Starts publishing with a full snapshot. Called once the state is complete. */
  open(): void {
    if (this.#opened) return;
    this.#opened = true;
    this.#publishSnapshot('all');
  }

  /** Returns the current full snapshot, or null if the feed is not open yet. */
  current(): RoutingSnapshot | null {
    if (!this.#opened) return null;
    this.#cached ??= this.#withoutWithheld(this.#compile());
    return this.#cached;
  }

  get accepts(): boolean {
    return this.#accepts;
  }

  /** Enables or disables all listeners. Disabling closes their ports but keeps existing connections. */
  accept(accepts: boolean): void {
    if (accepts === this.#accepts) return;
    this.#accepts = accepts;
    this.replaced();
  }

  /** Hides backends from the proxy threads. Marking them as down would not do, because a pool can fail open. */
  withhold(withheld: Withheld): void {
    const { publisher } = this.#options;
    const before = publisher.withheld;
    publisher.withheld = withheld;
    for (const pool of [...before.keys(), ...withheld.keys()]) {
      if (!this.#opened || isDeepStrictEqual(before.get(pool), withheld.get(pool))) continue;
      this.#cached = null;
      this.#due ??= eachList<Record<ListName, Set<string>>>(() => new Set());
      if (this.#due !== 'all') this.#due.pools.add(pool);
      this.#schedule();
    }
  }

  #withoutWithheld(snapshot: RoutingSnapshot): RoutingSnapshot {
    const pools = snapshot.pools.map((pool) => {
      const ids = this.#options.publisher.withheld.get(pool.name);
      return ids === undefined ? pool : { ...pool, backends: pool.backends.filter(({ id }) => !ids.has(id)) };
    });
    return { ...snapshot, pools };
  }

  /**
   * Builds a snapshot for the proxy threads and decrypts its private keys and secrets, which the state holds only in
   * encrypted form.
   */
  #compile(only?: Changes['items'], identities?: IdentityHeaders): RoutingSnapshot {
    const state = this.#options.state();
    const snapshot = compileRouting(state, only, identities);
    // A certificate that is not issued yet stays empty.
    const stored = snapshot.certificates.map((entry) => ({ ...entry, ...servedCertificate(state, entry.name) }));
    const certificates = this.#options.opener.open(stored, only?.certificates);
    const parts = only === undefined || this.#arePartsDue ? callHooks(state, 'routingPart', state) : [];
    const hasSecrets = only === undefined || only.secrets.size > 0;
    const secrets = hasSecrets ? { secrets: this.#options.secrets.open(readServedList(state, 'secrets')) } : {};
    return Object.assign({ ...snapshot, certificates, ...secrets }, ...parts, this.#accepts ? {} : { listeners: [] });
  }

  /** Schedules a full snapshot, for example after the state was restored from a peer. */
  replaced(): void {
    this.#cached = null;
    this.#due = 'all';
    this.#schedule();
  }

  changed(changes: Changes): void {
    const needsSnapshot = changes.config || changes.routingPart;
    if (!needsSnapshot && !changes.revision && changes.backends.length === 0 && !this.#isClockWrong()) return;
    this.#cached = null;
    this.#arePartsDue ||= changes.routingPart;
    if (needsSnapshot && this.#opened && this.#due !== 'all') {
      const due = this.#due ?? eachList<Record<ListName, Set<string>>>(() => new Set());
      this.#due = due;
      for (const list of LIST_NAMES) for (const name of changes.items[list]) due[list].add(name);
    }
    for (const key of changes.backends) this.#backends.set(`${key.pool}/${key.id}`, key);
    if (this.#due !== null) return this.#schedule();
    this.#delay();
    if (this.#options.publisher.isAwaited) this.flush();
  }

  /** Publishes the pending delta immediately, for a client that is waiting for it. */
  flush(): void {
    if (!this.#delayed || this.#due !== null) return;
    this.#delayed = false;
    this.#publishDelta();
  }

  /** Publishes what is pending, and returns the index that a thread with the current state has, or null if it is not known yet. */
  flushedIndex(): number | null {
    this.flush();
    return this.#opened && this.#due === null ? this.#publishedIndex : null;
  }

  /** A restarted node begins with the log time on its disk, and would issue cookies that have already expired. Log time can also run slowly. */
  #isClockWrong(): boolean {
    const lagMs = this.#options.state().meta.logTimeMs - performance.now() - this.#clockOffsetMs;
    return Math.abs(lagMs) > PUBLISH_CLOCK_LAG_MS;
  }

  #delay(): void {
    if (this.#delayed || !this.#opened) return;
    this.#delayed = true;
    if (this.#timer !== null) return;
    const waitMs = Math.max(PUBLISH_DELAY_MS, this.#publishedMs + PUBLISH_EVERY_MS - performance.now());
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.flush();
    }, waitMs);
  }

  #schedule(): void {
    if (this.#scheduled || !this.#opened) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      if (this.#due !== null) this.#publishSnapshot(this.#due);
    });
  }

  #publishSnapshot(due: 'all' | Record<ListName, Set<string>>): void {
    this.#due = null;
    this.#delayed = false;
    // Include pending backend changes in the snapshot, because a delta with the same index would be ignored.
    if (due !== 'all') for (const { pool } of this.#backends.values()) due.pools.add(pool);
    this.#backends.clear();
    this.#updateIdentities(due);
    const snapshot = this.#compile(due === 'all' ? undefined : due, this.#identities);
    this.#arePartsDue = false;
    const removed = due === 'all' ? undefined : missingFrom(snapshot, due);
    this.#publishedIndex = snapshot.index;
    this.#clockOffsetMs = snapshot.logTimeMs - performance.now();
    this.#options.publisher.publishSnapshot(this.#withoutWithheld(snapshot), removed);
    this.#options.onSnapshot(snapshot, removed);
  }

  /** Adds the pools to `due` whose identity headers have changed with a route, or with the backends of another pool. */
  #updateIdentities(due: 'all' | Record<ListName, Set<string>>): void {
    const [state, previous] = [this.#options.state(), this.#identities];
    if (due !== 'all' && previous?.dependsOn(due) === false) return;
    this.#identities = new IdentityHeaders(state);
    if (due === 'all' || previous === undefined) return;
    for (const pool of this.#identities.poolsChangedSince(previous, state)) due.pools.add(pool);
  }

  #publishDelta(): void {
    this.#publishedMs = performance.now();
    const state = this.#options.state();
    const backends: BackendDelta[] = [];
    for (const { pool, id } of this.#backends.values()) {
      if (this.#options.publisher.withheld.get(pool)?.has(id) === true) continue;
      const delta = backendDelta(state, pool, id);
      if (delta !== undefined) backends.push(delta);
    }
    this.#backends.clear();
    const { index, revision, logTimeMs } = state.meta;
    this.#publishedIndex = index;
    this.#clockOffsetMs = logTimeMs - performance.now();
    this.#options.publisher.publishDelta({ index, revision, logTimeMs, backends });
  }
}

function missingFrom(snapshot: RoutingSnapshot, names: Changes['items']): RemovedNames {
  const missing = (list: keyof RemovedNames): string[] => {
    const present = new Set(snapshot[list].map(({ name }) => name));
    return [...names[list]].filter((name) => !present.has(name));
  };
  return { listeners: missing('listeners'), pools: missing('pools'), certificates: missing('certificates') };
}
