/**
 * The node-local inputs of the DNS view: the node's own checks while there is no quorum, and whether its state is up to
 * date.
 */
import { PEER_POLL_TIMEOUT_MS } from '../../../limits.ts';
import type { NodeServices } from '../../../node/feature.ts';
import type { Member } from '../../../node/member.ts';
import { DNS_CONFIRM_EVERY_MS, DNS_CONFIRM_RETRY_MS, DNS_CURRENT_FOR_MS } from '../limits.ts';
import { servedAddresses } from '../../../node/public-addresses.ts';
import type { MemberCall } from '../../../rpc/peer-client.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { isFullMesh } from '../../../state/full-mesh.ts';
import { steeringOf } from '../../configuration/state/index.ts';
import type { Overlay } from '../../health/index.ts';
import { type DnsOverlay, nodeEndpoints } from './endpoints.ts';
import { FAILING_NODES_PATH, FailingNodes } from './failing-nodes.ts';

const LIST_CALL: MemberCall = {
  method: 'GET',
  path: FAILING_NODES_PATH,
  caller: { role: 'viewer', actor: 'dns', authorization: null },
  timeoutMs: PEER_POLL_TIMEOUT_MS,
  keepAlive: true,
};

export class LocalDns {
  readonly #member: Member;
  readonly #overlay: Overlay;
  readonly #failing: FailingNodes;
  #isReading = false;
  #readStartedMs = -Infinity;
  /** The local state includes every change that was acknowledged before this time. */
  #confirmedMs = -Infinity;

  constructor({ api, status }: NodeServices, member: Member) {
    this.#member = member;
    this.#overlay = member.service('healthOverlay');
    const { host, peers } = member;
    const fetchList = async (id: string) => ((await api.callMember(id, LIST_CALL)) as { items: string[] }).items;
    this.#failing = new FailingNodes({ nodeId: host.nodeId, peers, isReady: () => status.ready().ready, fetchList });
  }

  /** False once a removed node has drained, because its answers would never be updated again. */
  get isServing(): boolean {
    return this.#member.feed.accepts;
  }

  get unservedAddresses(): readonly string[] {
    const { settings } = this.#member.options;
    const served = servedAddresses(settings);
    return settings.publicAddresses?.filter((address) => !served.includes(address)) ?? [];
  }

  get overlay(): DnsOverlay {
    const { host } = this.#member;
    const { down: backends, up: usedBackends = [] } = this.#overlay.current;
    if (!this.#overlay.isActive || steeringOf(host.state).dns === null) return { nodes: [], backends, usedBackends };
    const ids = this.#nodeIds;
    const nodes = isFullMesh(host.state, ids.length)
      ? this.#failing.pollAll(ids)
      : this.#failing.pollSuspects(ids, performance.now());
    return { nodes, backends, usedBackends };
  }

  /** Polls all nodes on behalf of a peer that has no quorum. */
  failingNodes(): string[] {
    return this.#failing.pollAll(this.#nodeIds);
  }

  /** The nodes that can appear in answers. */
  get #nodeIds(): string[] {
    return nodeEndpoints(this.#member.host.state).map(({ id }) => id);
  }

  get isStale(): boolean {
    return performance.now() - this.#confirmedMs > DNS_CURRENT_FOR_MS;
  }

  /**
   * Confirms with a linearizable read that the state is up to date. Must be called periodically while there are zones.
   * Contact with the leader would not prove it, because a node that is replaying the log or has a full disk also has
   * contact.
   */
  confirm(onCaughtUp: (state: ReadonlyState) => void): void {
    const { host } = this.#member;
    const startMs = performance.now();
    const isDue =
      startMs - this.#confirmedMs >= DNS_CONFIRM_EVERY_MS && startMs - this.#readStartedMs >= DNS_CONFIRM_RETRY_MS;
    if (this.#isReading || !isDue || !host.status().quorum) return;
    this.#isReading = true;
    this.#readStartedMs = startMs;
    void host
      .read('linearizable')
      // A failed read needs no handling: the last confirmation expires.
      .then(
        () => true,
        () => false,
      )
      .then((isConfirmed) => {
        const wasStale = this.isStale;
        this.#isReading = false;
        if (isConfirmed) this.#confirmedMs = startMs;
        return isConfirmed && wasStale ? onCaughtUp(host.state) : undefined;
      });
  }
}
