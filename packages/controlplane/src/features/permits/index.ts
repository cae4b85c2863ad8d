/**
 * Makes each cluster-wide connection limit act like one queue. Nothing of it is in the log.
 * @dependsOn quotas
 */
import { BACKEND_SLOTS_MAX, type Quotas, type RemovedNames, type RoutingSnapshot } from '@flotilla/shared';
import { nameOf } from '../../host/cluster-host.ts';
import type { Feature, NodeServices } from '../../node/feature.ts';
import { findingOf, RESTART_GRACE_MS } from '../../node/finding.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import { Driver } from './driver.ts';
import { FALLBACK_MS, type PoolLimit } from './protocol.ts';

/** The longest time for which a starting node is unready because it has no permits yet. */
const START_WAIT_MS = 2 * FALLBACK_MS;

export const permits: Feature = (node) => ({
  attach(member) {
    if (node.settings.witness === true) return {};
    return new PermitService(node, member, member.service('connectionTable')).hooks();
  },
});

class PermitService {
  readonly #node: NodeServices;
  readonly #member: Member;
  readonly #table: Quotas['connections'];
  readonly #pools = new Map<string, PoolLimit>();
  #driver: Driver | null = null;
  /** The membership that the driver has, or '' if its limits are outdated. */
  #configured = '';
  #hasRouted = false;
  #unreadyUntilMs = 0;
  #isClosed = false;

  constructor(node: NodeServices, member: Member, table: Quotas['connections']) {
    this.#node = node;
    this.#member = member;
    this.#table = table;
  }

  hooks(): MemberHooks {
    return {
      onRouting: (snapshot, removed) => {
        this.#readLimits(snapshot, removed);
        if (!this.#hasRouted) this.#start();
        this.#reconcile();
      },
      onChange: ({ members, drains }) => {
        if (members.length + drains.length > 0) this.#reconcile();
      },
      onNodeRound: () => {
        this.#reconcile();
        this.#driver?.measureTrip();
      },
      conditions: () => {
        const isWaiting = this.#driver?.participant.hasStarted === false && performance.now() < this.#unreadyUntilMs;
        return { listenerErrors: isWaiting ? ['waiting for its share of the connection limits'] : [] };
      },
      findings: () => {
        const { state, nodeId } = this.#member.host;
        const absent = this.#driver?.participant.absent.filter((id) => state.members.get(id)?.alive === true) ?? [];
        const hint = 'check that the nodes can reach the API ports of each other';
        return findingOf(
          absent.length > 0 ? [`cannot share connection limits with ${absent.join(', ')}: ${hint}`] : [],
          {
            code: 'limit-degraded',
            subject: `${nodeId}/permits`,
            graceMs: RESTART_GRACE_MS,
          },
        );
      },
      close: () => {
        this.#isClosed = true;
        this.#driver?.close();
      },
    };
  }

  #readLimits({ pools }: RoutingSnapshot, removed?: RemovedNames): void {
    for (const name of removed?.pools ?? this.#pools.keys()) if (this.#pools.delete(name)) this.#configured = '';
    for (const { name, upstream, backends } of pools) {
      const limit = upstream.maxConnectionsScope === 'cluster' ? upstream.maxConnections : 0;
      if (this.#pools.delete(name) || limit > 0) this.#configured = '';
      if (limit > 0) this.#pools.set(name, { limit, slots: backends.map(({ slot }) => slot) });
    }
  }

  #start(): void {
    const table = this.#table;
    this.#hasRouted = true;
    if (table.deadlineMs('fallback') === 0) {
      if (this.#pools.size > 0) this.#unreadyUntilMs = performance.now() + START_WAIT_MS;
      // Nothing can have been lent, so later limits start with the fixed shares.
      else table.setDeadline('fallback', -Infinity);
      return;
    }
    // The previous control thread may have left caps for limits that have been removed since.
    const slots = new Set(this.#pools.values().flatMap((pool) => pool.slots));
    for (let slot = 0; slot < BACKEND_SLOTS_MAX; slot++)
      if (table.get(slot, 'limit') !== 0 && !slots.has(slot)) table.set(slot, 'limit', 0);
  }

  #reconcile(): void {
    if (this.#isClosed || (this.#driver === null && this.#pools.size === 0)) return;
    const { host } = this.#member;
    const { conf } = host.status();
    const replicas = [...conf.voters, ...conf.votersOutgoing, ...conf.learners].map(nameOf);
    const { members, holders: agreed } = limitHolders(host.state, [host.nodeId, ...replicas]);
    // A node that has lost its share and reaches no holder, as after a restart without a quorum, must still serve. Like
    // any share that is not accounted for, the one that it assumes becomes usable only after the fallback time.
    const hasSource = agreed.some((id) => id === host.nodeId || this.#driver?.participant.isLinked(id) === true);
    const holders = hasSource ? agreed : [...agreed, host.nodeId].sort();
    const users = members.filter((id) => {
      const row = host.state.members.get(id);
      return row === undefined || id === host.nodeId || row.alive || holders.includes(id);
    });
    const configured = JSON.stringify([members, holders, users]);
    if (configured === this.#configured) return;
    this.#configured = configured;
    this.#driver ??= new Driver(this.#node, this.#table);
    this.#driver.configure(this.#pools.values(), { holders, users }, members);
    if (this.#pools.size > 0) return;
    this.#driver.close();
    this.#driver = null;
  }
}
