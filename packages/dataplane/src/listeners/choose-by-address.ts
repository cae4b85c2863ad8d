/** Chooses the pool and the backend for a TCP stream or UDP session, which is identified only by its client address. */
import { isDeepStrictEqual } from 'node:util';
import { drawPool } from '../affinity/split.ts';
import type { Accepted } from '../base/connection.ts';
import type { DataplaneContext } from '../base/context.ts';
import { engineOf } from '../request/engine.ts';
import type { Backend, ListenerTable, Pool, RouteTable } from '../routing/table.ts';
import { renamedPool } from '../upstream/configured-backends.ts';
import { Selector } from '../upstream/selector.ts';

export class AddressSelector extends Selector {
  readonly clientIp: string;

  constructor(context: DataplaneContext, clientIp: string) {
    super(context);
    this.clientIp = clientIp;
  }

  /** Returns null if there is no route, or if it has no pool. */
  poolOf(route: RouteTable | null): Pool | null {
    if (route === null) return null;
    const { context } = this;
    // Applies pending changes of the backends.
    context.table();
    const random = (): number => context.random();
    const shares = route.stickyShares();
    if (shares === null) return route.pool(random);
    return drawPool(engineOf(context).affinity.narrowSplit(shares, { pick: this, affinityKey: '' }), random);
  }

  protected override get canWait(): boolean {
    return false;
  }

  protected override get queuesForRestart(): boolean {
    return false;
  }

  /** Only source-ip affinity has an effect. */
  protected pick(pool: Pool): Backend | null {
    const { affinity } = pool.spec;
    if (affinity === null) return pool.pick(this);
    const client = { isSecure: false, affinityKey: '', isSplit: false };
    return this.pickSession(engineOf(this.context).affinity, pool, affinity, client).backend;
  }

  /** The clients of a removed listener keep their pools while they drain. */
  protected successorOf(deleted: Pool): Pool | null {
    return deleted.latest;
  }
}

/** Unlike a datagram, a stream can wait for a backend, and its listener can change meanwhile. */
export class StreamSelector extends AddressSelector {
  readonly #listener: Accepted['listener'];
  readonly #routedWith: ListenerTable;
  readonly #serverName: string;

  constructor({ context, endpoints, listener }: Accepted, serverName: string) {
    super(context, endpoints.clientIp);
    this.#listener = listener;
    this.#routedWith = listener.table();
    this.#serverName = serverName;
  }

  protected override get canWait(): boolean {
    return true;
  }

  /** The route's new pool takes over, unless it has both other backends and other rules. */
  protected override successorOf(deleted: Pool): Pool | null {
    const newest = this.#listener.table();
    if (newest === this.#routedWith) return super.successorOf(deleted);
    const route = newest.matchSni(this.#serverName);
    if (route === null) return null;
    const hasSameRules = isDeepStrictEqual(rulesOf(newest), rulesOf(this.#routedWith));
    return hasSameRules ? (this.poolOf(route)?.latest ?? null) : renamedPool(this.context, deleted, route);
  }
}

/** Returns the settings that are applied once, when a stream is accepted, and decide what a backend receives. */
const rulesOf = ({ spec }: ListenerTable) => [spec.protocol, spec.tls, spec.backendPort];
