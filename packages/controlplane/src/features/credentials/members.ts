/** Collects the credential reports of all members, including those that are down. */
import { STORE_REPLICA } from '@flotilla/raft';
import { errorText, FlotillaError } from '@flotilla/shared';
import { type ClusterHost, nameOf, replicasOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { joinNodeErrors } from '../../rpc/node-errors.ts';
import type { NodeCredentials } from './fingerprints.ts';

/** No token has this actor, so a request with it was not merely forwarded for a client. */
export const AS_MEMBER: Caller = { role: 'admin', actor: 'node:credentials', authorization: null };
/** A reload may wait for a leader, a peer and several synced writes. */
const RELOAD_TIMEOUT_MS = 20_000;

export interface Survey {
  readonly reports: readonly NodeCredentials[];
  readonly failures: readonly { readonly id: string; readonly message: string; readonly isTemporary: boolean }[];
}

export type SurveyMembers = (action: 'inspect' | 'reload') => Promise<Survey>;

export const memberReplicas = (host: ClusterHost): string[] =>
  replicasOf(host.status().conf)
    .filter((replica) => replica !== STORE_REPLICA)
    .toSorted();

export function surveyOf(
  { gate, api }: NodeServices,
  own: Record<'inspect' | 'reload', () => Promise<NodeCredentials>>,
): SurveyMembers {
  return async (action) => {
    const host = gate.host();
    const ids = [...new Set(memberReplicas(host).map(nameOf))];
    const call =
      action === 'inspect'
        ? ({ method: 'GET', path: '/v1/credentials' } as const)
        : ({ method: 'POST', path: '/v1/credentials/reload', timeoutMs: RELOAD_TIMEOUT_MS } as const);
    const results = await Promise.all(
      ids.map((id) =>
        (id === host.nodeId ? own[action]() : api.callMember(id, { ...call, caller: AS_MEMBER })).then(
          (report) => report as NodeCredentials,
          (error: unknown) => failureOf(host, id, error, gate.member?.peers.latest(id)?.reachable === true),
        ),
      ),
    );
    return {
      reports: results.filter((each) => 'loaded' in each),
      failures: results.filter((each) => 'message' in each),
    };
  };
}

function failureOf(host: ClusterHost, id: string, error: unknown, isRunning: boolean): Survey['failures'][number] {
  const code = error instanceof FlotillaError ? error.code : null;
  if (code === 'UNREACHABLE') {
    // Removing a member is a change, which needs a quorum.
    const removal = host.status().quorum ? `, or run: flotilla members remove ${id}` : '';
    // The latest poll may be from just before the node died, and a refused connection is newer.
    const isListening = isRunning && !errorText(error).includes('ECONNREFUSED');
    const advice = isListening ? 'It runs, so check its disk and its load' : `Start it if it is stopped${removal}`;
    return { id, message: `${errorText(error).replace(`${id} at`, 'its API at')}. ${advice}`, isTemporary: true };
  }
  // A node's signature is unknown to its peers for a moment after its start.
  if (code === 'UNAUTHENTICATED') return { id, message: 'has not caught up with the cluster', isTemporary: true };
  return { id, message: errorText(error), isTemporary: code !== 'CONFLICT' };
}

/** Throws unless all members have responded. */
export function allReports({ reports, failures }: Survey): readonly NodeCredentials[] {
  if (failures.length === 0) return reports;
  const code = failures.every(({ isTemporary }) => isTemporary) ? 'UNREACHABLE' : 'CONFLICT';
  throw new FlotillaError(code, joinNodeErrors(failures.map(({ id, message }) => `${id}: ${message}`)), {
    hint: 'Nothing was changed, because every member must confirm its credentials.',
  });
}

/** Returns the host once it has all committed entries. */
export async function currentHost({ gate }: NodeServices): Promise<ClusterHost> {
  const host = gate.host();
  await host.read('linearizable');
  return host;
}
