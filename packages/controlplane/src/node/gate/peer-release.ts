/**
 * Finds out which release runs at an API address. A starting node may have no token, so the release is read from routes
 * that every release serves without one.
 */
import { releaseOf } from '@flotilla/shared';
import { peerTlsOptions, sendRequest } from '@flotilla/shared/runtime';
import { NODE_RESPONSE_MAX_BYTES } from '../../limits.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';

/** An unreachable member delays the start by this time. */
const READY_TIMEOUT_MS = 2_000;
/** A node builds its OpenAPI document on the first request, at a low priority. */
const DOCUMENT_TIMEOUT_MS = 60_000;

export interface Peer {
  /** Null for the address in the setting `join`. */
  readonly id: string | null;
  readonly api: string;
}

/** Nodes report the level of their cluster. Releases that predate that field reveal only their version. */
export type PeerRelease = Peer & ({ readonly clusterLevel: number } | { readonly version: string });

/** Returns null if no node responds. The peer may lack TLS although this node has it, because defaults have changed. */
export async function queryRelease(peer: Peer, tls: NodeTls | null): Promise<PeerRelease | null> {
  const attempts = (tls === null ? [null] : [tls, null]).map((each) => query(peer, each));
  return Promise.any(attempts).catch(() => null);
}

/**
 * Asks a node of the previous release for its cluster's level, which it reveals only to clients of its API. Returns null
 * if it does not respond or refuses. The token is never sent without TLS.
 */
export async function queryClusterLevel(peer: Peer, tls: NodeTls | null, token: string | null): Promise<number | null> {
  const attempts = (tls === null ? [null] : [tls, null]).map(async (each) => {
    const { text } = await sendRequest(`${each === null ? 'http' : 'https'}://${peer.api}`, {
      method: 'GET',
      path: '/v1/upgrade?consistency=local',
      headers: each === null || token === null ? {} : { authorization: `Bearer ${token}` },
      tls: each && peerTlsOptions(each.ca, peer.id),
      signal: AbortSignal.timeout(READY_TIMEOUT_MS),
      responseMaxBytes: NODE_RESPONSE_MAX_BYTES,
    });
    const { featureLevel } = JSON.parse(text) as { featureLevel?: unknown };
    return typeof featureLevel === 'number' ? featureLevel : null;
  });
  return Promise.any(attempts).catch(() => null);
}

async function query(peer: Peer, tls: NodeTls | null): Promise<PeerRelease> {
  const get = async (path: string, timeoutMs: number): Promise<unknown> => {
    const { text } = await sendRequest(`${tls === null ? 'http' : 'https'}://${peer.api}`, {
      method: 'GET',
      path,
      tls: tls && peerTlsOptions(tls.ca, peer.id),
      signal: AbortSignal.timeout(timeoutMs),
      responseMaxBytes: NODE_RESPONSE_MAX_BYTES,
    });
    return JSON.parse(text);
  };
  const { featureLevel } = (await get('/ready?load=true', READY_TIMEOUT_MS)) as { featureLevel?: unknown };
  if (typeof featureLevel === 'number') return { ...peer, clusterLevel: featureLevel };
  const { info } = (await get('/openapi.json', DOCUMENT_TIMEOUT_MS)) as { info: { version: unknown } };
  return { ...peer, version: releaseOf(String(info.version)) };
}
