/**
 * From changes of the replicated state to what the proxy threads get: the listeners, pools and certificates that
 * changed, or one small delta if only backends' numbers did. Everything that one slice of entries changed travels together; numbers for
 * which nobody waits travel together for longer, since each message wakes every proxy thread.
 *
 * Nothing is published before the state has reached what this node knew to be committed when it started: replaying the
 * log must not serve yesterday's configurations one after the other.
 */
import {
  type BackendDelta,
  eachList,
  LIST_NAMES,
  type ListName,
  type RemovedNames,
  type RoutingSnapshot,
} from '@flotilla/shared';
import { backendDelta, type BackendKey, type Changes, compileRouting, type ReadonlyState } from '../state-machine/index.ts';
import { publishDelayMs, publishEveryMs } from '../limits.ts';
import type { CertificateOpener } from '../secrets/certificate-opener.ts';
import type { Publisher } from './publisher.ts';

export interface FeedOptions {
  readonly state: () => ReadonlyState;
  readonly publisher: Publisher;
  readonly opener: CertificateOpener;
  /** Gets what the proxy threads get: see `RoutingUpdate`. */
  readonly onSnapshot: (snapshot: RoutingSnapshot, removed?: RemovedNames) => void;
}

export class Feed {
  readonly #state: () => ReadonlyState;
  readonly #publisher: Publisher;
  readonly #opener: CertificateOpener;
  readonly #onSnapshot: FeedOptions['onSnapshot'];
  #opened = false;
  #scheduled = false;
  /** Numbers wait to be published. */
  #delayed = false;
  /** When they are at the latest; may find that they were. */
  #timer: NodeJS.Timeout | null = null;
  /** When numbers were last published. */
  #publishedMs = -Infinity;
  /** What the next snapshot has to contain; null if none is due. */
  #due: 'all' | Record<ListName, Set<string>> | null = null;
  readonly #backends = new Map<string, BackendKey>();
  #cached: RoutingSnapshot | null = null;
  #accepts = true;

  constructor({ state, publisher, opener, onSnapshot }: FeedOptions) {
    this.#state = state;
    this.#publisher = publisher;
    this.#opener = opener;
    this.#onSnapshot = onSnapshot;
  }

  /** What of the picture this node cannot serve, and why. */
  get faults(): readonly string[] {
    return this.#opener.faults;
  }

  get opened(): boolean {
    return this.#opened;
  }

  /** The state is as new as this node can know by itself: serve it, at once. */
  open(): void {
    if (this.#opened) return;
    this.#opened = true;
    this.#publishSnapshot('all');
  }

  /** The newest whole picture; null before there is one to serve. */
  current(): RoutingSnapshot | null {
    if (!this.#opened) return null;
    this.#cached ??= this.#compile();
    return this.#cached;
  }

  /** False: its ports close, and open connections go on. */
  accept(accepts: boolean): void {
    if (accepts === this.#accepts) return;
    this.#accepts = accepts;
    this.replaced();
  }

  /** The state holds private keys encrypted only: here they are decrypted, on the way to the threads that use them. */
  #compile(only?: Changes['items']): RoutingSnapshot {
    const snapshot = compileRouting(this.#state(), only);
    const certificates = this.#opener.open(snapshot.certificates, only?.certificates);
    return { ...snapshot, certificates, ...(this.#accepts ? {} : { listeners: [] }) };
  }

  /** The state was replaced by a snapshot of another node. */
  replaced(): void {
    this.#cached = null;
    this.#due = 'all';
    this.#schedule();
  }

  changed(changes: Changes): void {
    if (!changes.config && !changes.revision && changes.backends.length === 0) return;
    this.#cached = null;
    if (changes.config && this.#opened && this.#due !== 'all') {
      const due = this.#due ?? eachList<Record<ListName, Set<string>>>(() => new Set());
      this.#due = due;
      for (const list of LIST_NAMES) for (const name of changes.items[list]) due[list].add(name);
    }
    for (const key of changes.backends) this.#backends.set(`${key.pool}/${key.id}`, key);
    if (this.#due !== null) return this.#schedule();
    this.#delay();
    if (this.#publisher.isAwaited) this.flush();
  }

  /** Somebody waits for what was changed so far: publishes it at once. */
  flush(): void {
    if (!this.#delayed || this.#due !== null) return;
    this.#delayed = false;
    this.#publishDelta();
  }

  #delay(): void {
    if (this.#delayed || !this.#opened) return;
    this.#delayed = true;
    if (this.#timer !== null) return;
    const waitMs = Math.max(publishDelayMs, this.#publishedMs + publishEveryMs - performance.now());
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
    // A delta with the same index would be ignored.
    if (due !== 'all') for (const { pool } of this.#backends.values()) due.pools.add(pool);
    this.#backends.clear();
    const snapshot = this.#compile(due === 'all' ? undefined : due);
    const removed = due === 'all' ? undefined : missingFrom(snapshot, due);
    this.#publisher.publishSnapshot(snapshot, removed);
    this.#onSnapshot(snapshot, removed);
  }

  #publishDelta(): void {
    this.#publishedMs = performance.now();
    const state = this.#state();
    const backends: BackendDelta[] = [];
    for (const { pool, id } of this.#backends.values()) {
      const delta = backendDelta(state, pool, id);
      if (delta !== undefined) backends.push(delta);
    }
    this.#backends.clear();
    const { index, revision, logTimeMs } = state.meta;
    this.#publisher.publishDelta({ index, revision, logTimeMs, backends });
  }
}

function missingFrom(snapshot: RoutingSnapshot, names: Changes['items']): RemovedNames {
  return eachList<RemovedNames>((list) => {
    const present = new Set(snapshot[list].map(({ name }) => name));
    return [...names[list]].filter((name) => !present.has(name));
  });
}
