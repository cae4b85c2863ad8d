/**
 * A node that has a cluster but heard of no leader since it started: it may have moved, or the others have. Says why it
 * cannot find them, in the log and to whoever asks whether it is ready, and asks the member that FLOTILLA_JOIN names where
 * they are. Only places come of that: who answers there still has to prove in the handshake which replica it is.
 */
import type { PeerContact } from '@flotilla/raft';
import { errorText, formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { searchEveryMs, searchLogEveryMs, searchPatienceMs } from '../../limits.ts';
import { nameOf } from '../../host/cluster-host.ts';
import { callNode } from '../../rpc/node-call.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';

export interface ClusterSearchOptions {
  readonly contacts: () => readonly PeerContact[];
  /** False once this node was in touch with a quorum, or as long as it is with a leader. */
  readonly isLost: () => boolean;
  /** Where others are told to reach this node. */
  readonly ownAddress: string;
  /** A member's API, where the settings name one. */
  readonly join: HostPort | null;
  readonly joinToken: string | null;
  readonly tls: () => NodeTls | null;
  readonly onFound: (places: ReadonlyMap<string, HostPort>) => void;
  readonly log: Logger;
}

export class ClusterSearch {
  readonly #options: ClusterSearchOptions;
  readonly #startedMs = performance.now();
  readonly #timer: NodeJS.Timeout;
  #askFault = '';
  #asking = false;
  #loggedMs = -Infinity;

  constructor(options: ClusterSearchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => this.#look(), searchEveryMs);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Why the others cannot be found; empty where they were, or where it is too early to tell. */
  reasons(): string[] {
    const { contacts, isLost, ownAddress } = this.#options;
    if (performance.now() - this.#startedMs < searchPatienceMs || !isLost()) return [];
    const known = contacts();
    const missing = known.filter(({ reached }) => !reached).map(describe);
    const mute = known.filter(({ reached, heard }) => reached && !heard).map(({ replica }) => nameOf(replica));
    if (mute.length > 0)
      missing.push(
        `${mute.join(', ')} can be reached, but cannot connect to this node at ${ownAddress}; check raftAdvertise`,
      );
    if (this.#askFault !== '') missing.push(this.#askFault);
    return missing;
  }

  #look(): void {
    const { isLost, join, log } = this.#options;
    if (!isLost()) {
      this.#askFault = '';
      return;
    }
    const reasons = this.reasons();
    const nowMs = performance.now();
    if (reasons.length > 0 && nowMs - this.#loggedMs >= searchLogEveryMs) {
      this.#loggedMs = nowMs;
      log.warn({ reasons, hint: HINT }, 'cannot find the other members');
    }
    if (join !== null && !this.#asking) void this.#ask(join);
  }

  async #ask(join: HostPort): Promise<void> {
    const { joinToken, tls, onFound } = this.#options;
    const authorization = joinToken === null ? null : `Bearer ${joinToken}`;
    const call = { api: join, id: null, method: 'GET', path: '/v1/members', authorization, body: null } as const;
    this.#asking = true;
    try {
      onFound(placesIn(await callNode({ ...call, tls: tls() })));
      this.#askFault = '';
    } catch (error) {
      this.#askFault = `${formatHostPort(join)} (join) did not list the members: ${errorText(error)}`;
    } finally {
      this.#asking = false;
    }
  }
}

const HINT =
  'If the nodes have new addresses, restart this node with FLOTILLA_PEERS=<new addresses> or FLOTILLA_JOIN=<API address of a member>';

function describe({ replica, faults }: PeerContact): string {
  const tried = faults.map(({ place, why }) => `${WORDS[why]} at ${formatHostPort(place)}`);
  return `${nameOf(replica)}: ${tried.length === 0 ? 'no response yet' : tried.join(', ')}`;
}

const WORDS: Record<PeerContact['faults'][number]['why'], string> = {
  WRONG_CLUSTER: 'a node of another cluster responds',
  BAD_SECRET: 'a node with another cluster secret responds',
  BAD_CERTIFICATE: 'a certificate was rejected',
  VERSION: 'a node with an incompatible version responds',
  NOT_MEMBER: 'rejected (no longer a member)',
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

/** By replica, out of the answer of `GET /v1/members`. What has another shape is left out. */
function placesIn(answer: unknown): Map<string, HostPort> {
  const { items } = answer as { readonly items?: unknown };
  const found = new Map<string, HostPort>();
  if (!Array.isArray(items)) return found;
  for (const item of items as readonly Partial<Record<'id' | 'incarnation' | 'raft', unknown>>[]) {
    const place = typeof item?.raft === 'string' ? parseHostPort(item.raft) : null;
    if (place !== null) found.set(`${String(item.id)}#${String(item.incarnation)}`, place);
  }
  return found;
}
