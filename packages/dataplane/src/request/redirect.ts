/** Builds the response of a redirect route. */
import { formatHostPort, hostText, type RouteSpec, targetText } from '@flotilla/shared';
import { withoutPort } from '../http1/host.ts';
import type { Exchange } from './exchange.ts';
import { fieldLine } from './field-line.ts';
import type { Reply } from './reply.ts';

type Redirect = Extract<RouteSpec['action'], { readonly type: 'redirect' }>;

export function redirectReply(exchange: Exchange, action: Redirect): Reply {
  const { head, client } = exchange;
  const scheme = action.scheme ?? client.scheme;
  const path = action.path === null ? (head.target === '*' ? '/' : head.target) : targetText(action.path, true);
  const location = `${scheme}://${authority(exchange, action, scheme)}${path}`;
  return { status: action.status, reason: '', fields: fieldLine('Location', location), body: '' };
}

function authority({ head, client }: Exchange, { host }: Redirect, scheme: string): string {
  // A value with a slash is not a valid host, but existing configurations use it to add a path prefix.
  if (host !== null) return host.includes('/') ? targetText(host) : hostText(host);
  // An HTTP/1.0 client may send no Host. With an empty authority, the first path segment would be read as the host.
  const requested = head.host === '' ? ownAddress(client.addresses()) : head.host;
  // Drop the port if the scheme changes, because it belongs to the original scheme.
  return scheme === client.scheme ? requested : withoutPort(requested);
}

function ownAddress({ destinationAddress: ip, destinationPort: port }: ReturnType<Exchange['client']['addresses']>) {
  return formatHostPort({ host: ip, port });
}
