/** Finds the peers of a node that belongs to no cluster yet: its configured peers, or the members that it joins. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeedAddress } from '@flotilla/raft';
import {
  errorText,
  FlotillaError,
  formatHostPort,
  type HostPort,
  type JoinResponse,
  parseHostPort,
} from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { FEATURE_LEVEL, JOIN_RETRY_MS } from '../limits.ts';
import type { ControlSettings, Credentials } from '../ports.ts';
import { callJoinAddress, type JoinRequest } from '../rpc/node-call.ts';
import { nodeTlsOf } from '../rpc/node-tls.ts';

export interface FirstContactsOptions {
  /** The addresses and the replica that this node announces. */
  readonly own: { readonly api: string; readonly raft: string; readonly replica: string };
  /** Called for each attempt, because the credentials may be renewed while the node waits. */
  readonly credentials: () => Credentials;
  /** Called with the Raft address of each other member in the join response. */
  readonly onAddress: (replica: string, address: HostPort) => void;
  /** Called if the join response reports that the cluster is still moving to TLS. */
  readonly onPlaintextAllowed: () => void;
  readonly onProgress: (text: string) => void;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Repeats a join request until it succeeds. Rejects only if the signal aborts it. */
export async function firstContacts(settings: ControlSettings, options: FirstContactsOptions): Promise<SeedAddress[]> {
  const { join, peers, nodeId, joinToken = null, version, clusterName, featureLevel = FEATURE_LEVEL } = settings;
  const { own, credentials, onAddress, onProgress, signal, log } = options;
  if (join === null) {
    const others = peers.filter(({ id }) => id !== nodeId).map(({ id }) => id);
    onProgress(`waiting for ${others.join(', ')} to form the cluster`);
    return peers.map(({ id, host, port }) => ({ name: id, host, port }));
  }
  const body: JoinRequest = { id: nodeId, ...own, version, clusterName, featureLevel };
  for (;;) {
    onProgress(`joining the cluster through ${formatHostPort(join)}`);
    try {
      const call = { api: join, method: 'POST', path: '/v1/members', tls: nodeTlsOf(credentials()), body } as const;
      const response = (await callJoinAddress(call, joinToken)) as JoinResponse;
      if (response.allowsPlaintext === true) options.onPlaintextAllowed();
      return response.members.flatMap(({ id, replica, raft }) => {
        const address = parseHostPort(raft);
        if (address === null || id === nodeId) return [];
        onAddress(replica, address);
        return [{ name: id, ...address }];
      });
    } catch (error) {
      const reason = joinErrorText(error);
      onProgress(`cannot join yet: ${reason}`);
      log.warn({ reason }, 'cannot join yet');
      await sleep(JOIN_RETRY_MS, undefined, { signal });
    }
  }
}

function joinErrorText(error: unknown): string {
  if (!(error instanceof FlotillaError)) return errorText(error);
  // A node that is configured with hashed tokens only has no token to send.
  const isToken = error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN';
  const hint = isToken ? 'Set FLOTILLA_JOIN_TOKEN to a token with the role admin, and restart this node.' : error.hint;
  return `${error.message}. ${hint}`;
}
