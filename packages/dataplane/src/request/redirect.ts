/** Builds the response of a redirect route. */
import { formatHostPort, hostText, type RouteSpec, targetText } from '@flotilla/shared';
import { compileUrl, type Template } from '../filter/template.ts';
import { withoutPort } from '../http1/host.ts';
import type { Reply } from '../http1/reply.ts';
import { withoutLeadingHost } from '../routing/path-normalization.ts';
import type { Exchange } from './exchange.ts';
import { fieldLine } from './field-line.ts';
import { requestView } from './filters.ts';

type Redirect = Extract<RouteSpec['action'], { readonly type: 'redirect' }>;

const DEFAULT_PORTS = { http: 80, https: 443 };
const locations = new WeakMap<Redirect, Template>();

export function redirectReply(exchange: Exchange, action: Redirect): Reply {
  const fields =
    action.location === undefined
      ? fieldLine('Location', joinParts(exchange, action))
      : `Location: ${fillTemplate(exchange, action, action.location)}\r\n`;
  return { status: action.status, reason: '', fields, body: '' };
}

function fillTemplate(exchange: Exchange, action: Redirect, location: string): string {
  let template = locations.get(action);
  if (template === undefined) locations.set(action, (template = compileUrl(location)));
  const url = template(requestView(exchange));
  return url.startsWith('/') ? withoutLeadingHost(url) : url;
}

function joinParts(exchange: Exchange, action: Redirect): string {
  const { head, client } = exchange;
  const { port } = action;
  const scheme = action.scheme ?? client.scheme;
  const path = action.path === null ? (head.target === '*' ? '/' : head.target) : targetText(action.path, true);
  const host = authority(exchange, action, scheme);
  if (port === undefined) return `${scheme}://${host}${path}`;
  return `${scheme}://${withoutPort(host)}${port === DEFAULT_PORTS[scheme] ? '' : `:${port}`}${path}`;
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
