/**
 * Handles API requests to add, remove and drain members and to transfer leadership, including the checks and forwarding
 * that involve other nodes.
 */
import { FlotillaError, formatHostPort, type HostPort, type JoinResponse, parseHostPort } from '@flotilla/shared';
import type { RequestOrigin } from '../../api/exchange.ts';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import { noLeaderError } from '../../host/no-leader.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import type { JoinRequest } from '../../rpc/node-call.ts';
import { successorWithSpace } from './handover.ts';
import { REMOVAL_TIMEOUT_MS, TRANSFER_TIMEOUT_MS } from './limits.ts';
import { pollLiveness, assertSafeDrain, type LivenessPoll } from './liveness-probe.ts';
import { join, remove } from './membership.ts';

export class MemberChanges {
  readonly #node: NodeServices;

  constructor(node: NodeServices) {
    this.#node = node;
  }

  async join(request: JoinRequest, by: RequestOrigin): Promise<JoinResponse> {
    const response = await join(this.#node.gate.host(), request, this.#node.settings.clusterName, by);
    return this.#node.allowsPlaintext() ? { ...response, allowsPlaintext: true } : response;
  }

  /** Removes a member. A node cannot complete its own removal, so it forwards that request to another voter. */
  async remove(id: string, force: boolean, by: RequestOrigin, caller: Caller): Promise<void> {
    const host = this.#node.gate.host();
    const other = id === host.nodeId ? await this.#otherVoter(host) : null;
    if (other === null) return remove(host, id, { force, pollLiveness: () => this.#pollLiveness(), by });
    const { api } = other;
    const path = `/v1/members/${id}${force ? '?force=true' : ''}`;
    const call = { api, id: other.id, method: 'DELETE', path, tls: this.#node.tls(other.id), body: null } as const;
    await this.#node.callAs({ ...call, timeoutMs: REMOVAL_TIMEOUT_MS }, caller).catch((error: unknown) => {
      if (error instanceof FlotillaError) throw error;
      throw new FlotillaError('UNKNOWN_OUTCOME', `${other.id} was asked to remove ${id} and did not respond`, {
        hint: `Check with flotilla members --server ${formatHostPort(api)}.`,
        cause: error,
      });
    });
  }

  /** Picks another voter that is currently responding, or returns null. */
  async #otherVoter(host: ClusterHost): Promise<{ readonly id: string; readonly api: HostPort } | null> {
    const { present } = await this.#pollLiveness();
    for (const id of host.status().conf.voters.map(nameOf)) {
      const api = parseHostPort(host.state.members.get(id)?.api ?? '');
      if (id !== host.nodeId && present.has(id) && api !== null) return { id, api };
    }
    return null;
  }

  /** Throws CONFLICT if draining the node would be unsafe, given the current status of all members. */
  async assertSafeDrain(id: string, caller: Caller): Promise<void> {
    const poll = await this.#pollLiveness();
    const host = this.#node.gate.host();
    // Catch up first: this node may not know yet that a member has returned.
    await host.read('linearizable');
    assertSafeDrain(host, id, poll);
    for (const hooks of this.#node.gate.member?.hooks ?? []) await hooks.checkDrain?.(id, caller);
  }

  /** Transfers leadership and returns the id of the new leader. A follower forwards the request to the leader. */
  async transferLeadership(to: string | null, caller: Caller): Promise<string> {
    const host = this.#node.gate.host();
    const { leader } = host.status();
    if (leader === null) throw noLeaderError(host);
    if (leader === host.raft.replica) {
      const target = await this.#transferTarget(host, to);
      if (target !== leader && host.status().conf.voters.length < 2)
        throw new FlotillaError('CONFLICT', 'no other node can become the leader');
      return nameOf(await host.raft.transferLeadership(target, { timeoutMs: TRANSFER_TIMEOUT_MS }));
    }
    const api = parseHostPort(this.#node.status.apiOf(leader));
    if (api === null) throw new FlotillaError('NO_LEADER', 'this node does not know the address of the leader yet');
    const body = to === null ? {} : { to };
    const call = { api, id: nameOf(leader), method: 'POST', path: '/v1/leader/transfer', body } as const;
    const response = await this.#node
      .callAs({ ...call, tls: this.#node.tls(call.id) }, caller)
      .catch((cause: unknown) => {
        if (cause instanceof FlotillaError) throw cause;
        throw new FlotillaError('UNKNOWN_OUTCOME', `the leader ${call.id} did not respond`, {
          hint: 'Check the leader with flotilla members, then try again.',
          cause,
        });
      });
    return (response as { id: string }).id;
  }

  /** Chooses the target of a transfer. Avoids nodes with a full disk, which as the leader would reject all writes. */
  async #transferTarget(host: ClusterHost, to: string | null): Promise<string | null> {
    const peers = this.#node.gate.member?.peers;
    // Poll again, because the cached status may predate a full disk.
    await peers?.pollAll();
    const withSpace = peers === undefined ? null : successorWithSpace(host, peers);
    if (to === null) return withSpace;
    const target = replicaOf(host, to);
    const isFull = to !== host.nodeId && peers?.view(to).diskFull === true;
    if (isFull && (withSpace !== null || !host.status().disk.full))
      throw new FlotillaError(
        'CONFLICT',
        `the disk of ${to} is nearly full; as the leader it would refuse configuration changes`,
        {
          hint: `Free disk space on ${to}, or choose another node.`,
        },
      );
    return target;
  }

  async #pollLiveness(): Promise<LivenessPoll> {
    const { settings, gate, status } = this.#node;
    const id = settings.nodeId;
    const peers = gate.member?.peers;
    return peers === undefined
      ? { present: new Set([id]), ready: new Set() }
      : pollLiveness(peers, { id, ...status.ready() });
  }
}

/** Uses the Raft configuration instead of the member table, because a new node may not have announced itself yet. */
function replicaOf(host: ClusterHost, id: string): string {
  const { conf } = host.status();
  const replica = conf.voters.find((voter) => nameOf(voter) === id);
  if (replica !== undefined) return replica;
  if (host.state.members.has(id))
    throw new FlotillaError('CONFLICT', `${id} is not a voter and cannot become the leader`, {
      hint: `Choose one of ${conf.voters.map(nameOf).join(', ')}.`,
    });
  throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
}
