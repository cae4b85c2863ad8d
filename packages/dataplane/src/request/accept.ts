/** Phase 1, accept: determines the client's address and decides whether the request may be served. */
import { ERROR } from '../http1/errors.ts';
import { trimBlanks } from '../http1/field-lists.ts';
import type { RequestHead } from '../http1/head.ts';
import { withoutPort } from '../http1/host.ts';
import { FIELD } from '../http1/known-fields.ts';
import { errorReply, type Reply } from '../http1/reply.ts';
import { mayUpgrade } from '../http1/upgrade.ts';
import { LOOP_MAX_HOPS } from '../limits.ts';
import { canonicalAddress } from '../routing/address.ts';
import type { Exchange } from './exchange.ts';
import { traceLine } from './trace-context.ts';

const ALLOW = 'Allow: GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, TRACE\r\n';
/** Headers that are left out of a TRACE response (RFC 9110 §9.3.8). */
const PRIVATE_FIELDS = ['authorization', 'cookie', 'proxy-authorization'];

export function accept(exchange: Exchange): Reply | null {
  const { head, listener, client, engine } = exchange;
  exchange.trusted = listener.trustsProxy(client.remoteAddress);
  exchange.clientIp = client.remoteAddress;
  if (exchange.trusted) resolveClientIp(exchange);
  const shedRatio = engine.context.shedRatio();
  if (shedRatio > 0 && engine.context.random() < shedRatio) return errorReply(ERROR.overload);
  if (head.maxForwards === 0) return maxForwardsReply(head);
  if (isLoop(exchange)) return errorReply(ERROR.loop);
  exchange.traceLine = traceLine(exchange);
  exchange.upgradeRequested = mayUpgrade(head);
  return null;
}

/** Sets the client IP to the last address in X-Forwarded-For that is not a trusted proxy. */
function resolveClientIp(exchange: Exchange): void {
  const forwardedFor = exchange.head.field('x-forwarded-for');
  if (forwardedFor === undefined) return;
  const addresses = forwardedFor.split(',');
  for (let at = addresses.length - 1; at >= 0; at--) {
    const address = canonicalAddress(addressOf(trimBlanks(addresses[at] as string)));
    if (address === '') continue;
    exchange.clientIp = address;
    if (!exchange.listener.trustsProxy(address)) return;
  }
}

/** Strips the port and brackets. Some proxies write entries such as `192.0.2.1:4711` or `[2001:db8::1]:4711`. */
function addressOf(entry: string): string {
  const host = withoutPort(entry);
  return host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host;
}

/** Responds to an OPTIONS or TRACE request whose Max-Forwards is 0 (RFC 9110 §7.6.2). */
function maxForwardsReply(head: RequestHead): Reply {
  if (head.method === 'OPTIONS') return { status: 200, reason: '', fields: ALLOW, body: '' };
  let body = `${head.method} ${head.target} HTTP/1.${head.minorVersion}\r\n`;
  for (let index = 0; index < head.fieldCount; index++) {
    if (PRIVATE_FIELDS.some((name) => head.isNamed(index, name))) continue;
    body += `${head.name(index)}: ${head.value(index)}\r\n`;
  }
  return { status: 200, reason: '', fields: 'Content-Type: message/http\r\n', body: `${body}\r\n` };
}

/** Detects a forwarding loop by counting how often our name appears in Via (RFC 9110 §7.6.3). */
function isLoop(exchange: Exchange): boolean {
  const { head, engine } = exchange;
  if (head.indexOf(FIELD.via) < 0) return false;
  let hops = 0;
  for (const entry of (head.field('via') ?? '').split(',')) {
    const [, name] = trimBlanks(entry).split(' ');
    if (name === engine.viaName) hops++;
  }
  return hops >= LOOP_MAX_HOPS;
}
