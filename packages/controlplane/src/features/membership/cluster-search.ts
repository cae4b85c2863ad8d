/**
 * Helps a member that has not reached a leader since it started, for example because its own or its peers' addresses
 * changed. Reports why the peers are unreachable, in the log and in the readiness reasons, and fetches their addresses
 * from the member in FLOTILLA_JOIN. These addresses are only hints: each peer must still prove its identity in the
 * handshake.
 */
import type { PeerContact } from '@flotilla/raft';
import { errorText, formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import { alignedInterval } from '@flotilla/shared/runtime';
import { nameOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { callJoinAddress } from '../../rpc/node-call.ts';
import { SEARCH_EVERY_MS, SEARCH_LOG_EVERY_MS, SEARCH_LOG_AFTER_MS } from './limits.ts';

export class ClusterSearch {
  /** The Raft addresses that the member in FLOTILLA_JOIN has listed last. */
  found: readonly HostPort[] = [];
  readonly #node: NodeServices;
  readonly #member: Member;
  readonly #startedMs = performance.now();
  readonly #stopTimer: () => void;
  #queryError = '';
  #isQuerying = false;
  #loggedMs = -Infinity;

  constructor(node: NodeServices, member: Member) {
    this.#node = node;
    this.#member = member;
    this.#stopTimer = alignedInterval(SEARCH_EVERY_MS, () => this.#check());
  }

  close(): void {
    this.#stopTimer();
  }

  /** Explains why the peers are unreachable. Empty if they were found, or during the grace period after startup. */
  reasons(): string[] {
    const { contacts, raftAddress: ownAddress } = this.#member.options;
    if (performance.now() - this.#startedMs < SEARCH_LOG_AFTER_MS || !this.#isLost) return [];
    const known = contacts();
    const missing = known.filter(({ reached }) => !reached).map(describe);
    const oneWay = known.filter(({ reached, heard }) => reached && !heard).map(({ replica }) => nameOf(replica));
    if (oneWay.length > 0)
      missing.push(
        `${oneWay.join(', ')} can be reached, but cannot connect to this node at ${ownAddress}; check raftAdvertise`,
      );
    if (this.#queryError !== '') missing.push(this.#queryError);
    return missing;
  }

  /** False while a leader is known, and permanently once this node has reached a quorum. */
  get #isLost(): boolean {
    return !this.#member.tasks.caughtUp && this.#member.host.status().leader === null;
  }

  #check(): void {
    const { join } = this.#node.settings;
    if (!this.#isLost) {
      this.#queryError = '';
      return;
    }
    const reasons = this.reasons();
    const nowMs = performance.now();
    if (reasons.length > 0 && nowMs - this.#loggedMs >= SEARCH_LOG_EVERY_MS) {
      this.#loggedMs = nowMs;
      this.#node.log.warn({ reasons, hint: HINT }, 'cannot find the other members');
    }
    if (join !== null && !this.#isQuerying) void this.#queryMembers(join);
  }

  async #queryMembers(join: HostPort): Promise<void> {
    const { settings, tls } = this.#node;
    const call = { api: join, method: 'GET', path: '/v1/members', body: null } as const;
    this.#isQuerying = true;
    try {
      const addresses = parseMemberAddresses(
        await callJoinAddress({ ...call, tls: tls(null) }, settings.joinToken ?? null),
      );
      this.found = [...addresses.values()];
      this.#member.learnAddresses(addresses);
      this.#queryError = '';
    } catch (error) {
      this.#queryError = `${formatHostPort(join)} (join) did not list the members: ${errorText(error)}`;
    } finally {
      this.#isQuerying = false;
    }
  }
}

const HINT =
  'If the nodes have new addresses, restart this node with FLOTILLA_PEERS=<new addresses> or FLOTILLA_JOIN=<API address of a member>';

function describe({ replica, faults }: PeerContact): string {
  const tried = faults.map(({ place: address, why }) => `${FAILURE_TEXTS[why]} at ${formatHostPort(address)}`);
  return `${nameOf(replica)}: ${tried.length === 0 ? 'no response yet' : tried.join(', ')}`;
}

const FAILURE_TEXTS: Record<PeerContact['faults'][number]['why'], string> = {
  WRONG_CLUSTER: 'a node of another cluster responds',
  BAD_SECRET: 'a node with another cluster secret responds',
  BAD_CERTIFICATE: 'a certificate was rejected',
  VERSION: 'a node with an incompatible version responds',
  NOT_MEMBER: 'rejected (it is still starting, or does not list this node)',
  IDENTITY_IN_USE: 'rejected (another process has this identity)',
  WRONG_PEER: 'another node responds',
  BUSY: 'the node is starting',
  PROTOCOL: 'something other than a node responds',
  'peer-closed': 'connection closed',
  reset: 'connection reset',
  refused: 'connection refused',
  unreachable: 'no response',
  silent: 'no response',
  protocol: 'something other than a node responds',
  local: 'connection aborted',
};

/** Extracts the Raft address of each replica from a `GET /v1/members` response. Malformed items are skipped. */
function parseMemberAddresses(response: unknown): Map<string, HostPort> {
  const { items } = response as { readonly items?: unknown };
  const found = new Map<string, HostPort>();
  if (!Array.isArray(items)) return found;
  for (const item of items as readonly Partial<Record<'id' | 'incarnation' | 'raft', unknown>>[]) {
    const address = typeof item?.raft === 'string' ? parseHostPort(item.raft) : null;
    if (address !== null) found.set(`${String(item.id)}#${String(item.incarnation)}`, address);
  }
  return found;
}
