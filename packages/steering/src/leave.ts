/**
 * Notifies the peers that this node is dead, so that they can take over its addresses without waiting
 * for the leases to expire.
 */
import type { SteeringView } from '@flotilla/shared';
import { openRequest, peerTlsOptions } from '@flotilla/shared/runtime';

/** Timeout of the notification. It is long enough for a leader election. */
const NOTIFY_TIMEOUT_MS = 4_000;

/** Resolves with true once a peer has committed the notification, or with false if all fail or time out. */
export async function notifyLeave(view: SteeringView, secret: string): Promise<boolean> {
  const { node, session, peers, ca } = view;
  const body = JSON.stringify({ node, session, secret });
  const requests = peers.map(({ id, url }) => post(`${url}/v1/steering/leave`, body, { id, ca }));
  return Promise.any(requests).then(
    () => true,
    () => false,
  );
}

async function post(url: string, body: string, { id, ca }: { readonly id: string; readonly ca: readonly string[] }) {
  const response = await openRequest(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
    tls: peerTlsOptions(ca, id),
    signal: AbortSignal.timeout(NOTIFY_TIMEOUT_MS),
  });
  if (response.resume().statusCode !== 200) throw new Error(`status ${response.statusCode}`);
}
