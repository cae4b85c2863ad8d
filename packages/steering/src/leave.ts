/**
 * Notifies the peers that this node is dead, so that they can take over its addresses without waiting
 * for the leases to expire.
 */
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { checkServerIdentity } from 'node:tls';
import type { SteeringView } from '@flotilla/shared';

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

function post(url: string, body: string, { id, ca }: { readonly id: string; readonly ca: readonly string[] }) {
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  const options = { method: 'POST', headers, signal: AbortSignal.timeout(NOTIFY_TIMEOUT_MS) };
  const checks = {
    ca: [...ca],
    checkServerIdentity: (host: string, certificate: Parameters<typeof checkServerIdentity>[1]) =>
      namesOf(certificate).includes(id) ? undefined : checkServerIdentity(host, certificate),
  };
  return new Promise<void>((resolve, reject) => {
    const request = url.startsWith('https:') ? httpsRequest(url, { ...options, ...checks }) : httpRequest(url, options);
    request.on('error', reject);
    request.on('response', (response) => {
      response.resume();
      if (response.statusCode === 200) resolve();
      else reject(new Error(`status ${response.statusCode}`));
    });
    request.end(body);
  });
}

function namesOf({ subject, subjectaltname = '' }: Parameters<typeof checkServerIdentity>[1]): string[] {
  const names = subjectaltname.split(', ').flatMap((name) => (name.startsWith('DNS:') ? [name.slice(4)] : []));
  return [...names, ...[subject?.CN ?? []].flat()];
}
