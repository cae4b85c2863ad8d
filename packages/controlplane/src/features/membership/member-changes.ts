/**
 * Members coming, going and leading, on behalf of a caller: what needs to be asked of the others first is asked here.
 */
import { FlotillaError, formatHostPort, type HostPort, type JoinResponse, parseHostPort } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import { removalTimeoutMs, transferTimeoutMs } from '../../limits.ts';
import type { NodeStatusReader } from '../../node/node-status.ts';
import type { StartupGate } from '../../node/startup-gate.ts';
import type { ControlSettings } from '../../ports.ts';
import type { CallAs, Caller } from '../../rpc/delegated-call.ts';
import type { JoinRequest } from '../../rpc/node-call.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';
import { successorWithSpace } from './handover.ts';
import { callRoll, refuseUnsafeDrain, type RollCall } from './liveness-probe.ts';
import { type By, join, remove } from './membership.ts';

export interface MemberChangesOptions {
  readonly settings: ControlSettings;
  readonly gate: StartupGate;
  readonly views: NodeStatusReader;
  readonly tls: () => NodeTls | null;
  readonly callAs: CallAs;
}

export class MemberChanges {
  readonly #options: MemberChangesOptions;

  constructor(options: MemberChangesOptions) {
    this.#options = options;
  }

  join(request: JoinRequest, by: By): Promise<JoinResponse> {
    return join(this.#options.gate.host(), request, this.#options.settings.clusterName, by);
  }

  /** A node cannot see its own removal through: another one does that, asked on the caller's behalf. */
  async remove(id: string, force: boolean, by: By, caller: Caller): Promise<void> {
    const host = this.#options.gate.host();
    const other = id === host.nodeId ? await this.#otherVoter(host) : null;
    if (other === null) return remove(host, id, { force, callRoll: () => this.#callRoll(), by });
    const { api } = other;
    const path = `/v1/members/${id}${force ? '?force=true' : ''}`;
    const call = { api, id: other.id, method: 'DELETE', path, tls: this.#options.tls(), body: null } as const;
    await this.#options.callAs({ ...call, timeoutMs: removalTimeoutMs }, caller).catch((error: unknown) => {
      if (error instanceof FlotillaError) throw error;
      throw new FlotillaError('UNKNOWN_OUTCOME', `${other.id} was asked to remove ${id} and did not respond`, {
        hint: `Check with flotilla members --server ${formatHostPort(api)}.`,
        cause: error,
      });
    });
  }

  /** One that answers now, so that a dead node is not asked. */
  async #otherVoter(host: ClusterHost): Promise<{ readonly id: string; readonly api: HostPort } | null> {
    const { present } = await this.#callRoll();
    for (const id of host.status().conf.voters.map(nameOf)) {
      const api = parseHostPort(host.state.members.get(id)?.api ?? '');
      if (id !== host.nodeId && present.has(id) && api !== null) return { id, api };
    }
    return null;
  }

  /** Throws CONFLICT if draining the node would be unsafe, judged by the current status of all members. */
  async refuseUnsafeDrain(id: string, caller: Caller): Promise<void> {
    const roll = await this.#callRoll();
    const host = this.#options.gate.host();
    // This node may not have heard yet of who came back.
    await host.read('linearizable');
    refuseUnsafeDrain(host, id, roll);
    for (const hooks of this.#options.gate.member?.hooks ?? []) await hooks.checkDrain?.(id, caller);
  }

  /** Only the leader can: another node passes the question on. */
  async transferLeadership(to: string | null, caller: Caller): Promise<string> {
    const host = this.#options.gate.host();
    const { leader } = host.status();
    if (leader === null) throw new FlotillaError('NO_LEADER', 'there is currently no leader');
    if (leader === host.raft.replica) {
      const target = await this.#heir(host, to);
      if (target !== leader && host.status().conf.voters.length < 2)
        throw new FlotillaError('CONFLICT', 'no other node can become the leader');
      return nameOf(await host.raft.transferLeadership(target, { timeoutMs: transferTimeoutMs }));
    }
    const api = parseHostPort(this.#options.views.apiOf(leader));
    if (api === null) throw new FlotillaError('NO_LEADER', 'this node does not know the address of the leader yet');
    const body = to === null ? {} : { to };
    const call = { api, id: nameOf(leader), method: 'POST', path: '/v1/leader/transfer', body } as const;
    const answer = await this.#options.callAs({ ...call, tls: this.#options.tls() }, caller);
    return (answer as { id: string }).id;
  }

  /** Who has no space left would refuse every write of the cluster. */
  async #heir(host: ClusterHost, to: string | null): Promise<string | null> {
    const peers = this.#options.gate.member?.peers;
    // What was heard last may be from before the disk was full.
    await peers?.callRoll();
    const roomy = peers === undefined ? null : successorWithSpace(host, peers);
    if (to === null) return roomy;
    const target = replicaOf(host, to);
    const isFull = to !== host.nodeId && peers?.view(to).diskFull === true;
    if (isFull && (roomy !== null || !host.status().disk.full))
      throw new FlotillaError(
        'CONFLICT',
        `the disk of ${to} is nearly full; as the leader it would refuse all writes`,
        {
          hint: `Free disk space on ${to}, or choose another node.`,
        },
      );
    return target;
  }

  async #callRoll(): Promise<RollCall> {
    const { settings, gate, views } = this.#options;
    const id = settings.nodeId;
    const peers = gate.member?.peers;
    return peers === undefined
      ? { present: new Set([id]), ready: new Set() }
      : callRoll(peers, { id, ready: views.ready().ready });
  }
}

/** By the membership rather than by the list of members: a node that has just come may not have announced itself yet. */
function replicaOf(host: ClusterHost, id: string): string {
  const { conf } = host.status();
  const replica = conf.voters.find((voter) => nameOf(voter) === id);
  if (replica !== undefined) return replica;
  if (host.state.members.has(id))
    throw new FlotillaError('CONFLICT', `${id} is not a voter and cannot become the leader`);
  throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
}
