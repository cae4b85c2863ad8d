/** Phase 1, accept: determines the client's address and decides whether the request may be served. */
import { LOOP_MAX_HOPS } from '../limits.ts';
import { ERROR } from '../message/errors.ts';
import { trimBlanks } from '../message/field-lists.ts';
import { type Field, fieldOf } from '../message/field.ts';
import { forgedMask } from '../message/forged-fields.ts';
import type { RequestHead } from '../message/head.ts';
import { hostName } from '../message/host.ts';
import { FIELD } from '../message/known-fields.ts';
import { errorReply, type Reply } from '../message/reply.ts';
import { withoutFields } from '../message/select-fields.ts';
import { mayUpgrade } from '../message/upgrade.ts';
import type { Exchange } from './exchange.ts';
import { addressOf, forwardedFor } from './headers/forwarded.ts';
import { startTrace } from './headers/trace-context.ts';

const ALLOW = [fieldOf('Allow', 'GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, TRACE')];
/** Headers that are left out of a TRACE response (RFC 9110 §9.3.8). */
const PRIVATE_FIELDS = ['authorization', 'cookie', 'proxy-authorization'];
/** Stands for a client that a proxy did not identify. The proxy's own address could pass rules for internal clients. */
const UNKNOWN_CLIENT = '0.0.0.0';

export function accept(exchange: Exchange): Reply | null {
  const { head, listener, client, engine } = exchange;
  exchange.trusted = client.probe === null && listener.trustsProxy(client.remoteAddress);
  const received = head.fields;
  const forged = forgedMask(exchange.trusted);
  // The head itself is edited, so that conditions, filters and the backend all see the same fields.
  if ((head.possibleIds & forged) !== 0) head.fields = withoutFields(received, [], forged);
  exchange.clientIp = client.remoteAddress;
  if (exchange.trusted) resolveClientIp(exchange);
  if (isBlockedBehindProxy(exchange)) return errorReply(ERROR.blocked);
  // The backends of other hosts must not get an identity that only this host's CA vouches for.
  if (client.tls?.hasHostCa === true && hostName(client.tls.serverName) !== exchange.host)
    return errorReply(ERROR.misdirected);
  const shedRatio = engine.context.shedRatio();
  if (shedRatio > 0 && engine.context.random() < shedRatio) return errorReply(ERROR.overload);
  if (head.maxForwards === 0) return maxForwardsReply(head, received);
  if (isLoop(exchange)) return errorReply(ERROR.loop);
  if (client.probe === null) startTrace(exchange);
  exchange.upgradeRequested = mayUpgrade(head);
  return null;
}

/** The listener itself closes the connections of all other blocked clients. */
export function isBlockedBehindProxy({ trusted, engine, clientIp }: Exchange): boolean {
  return trusted && engine.context.blocks?.has(clientIp) === true;
}

/** Sets the client IP to the last address in X-Forwarded-For that is not a trusted proxy. */
function resolveClientIp(exchange: Exchange): void {
  for (const entry of forwardedFor(exchange.head).toReversed()) {
    const address = addressOf(entry);
    exchange.clientIp = address ?? UNKNOWN_CLIENT;
    if (address === null || !exchange.listener.trustsProxy(address)) return;
  }
}

/** Responds to an OPTIONS or TRACE request whose Max-Forwards is 0 (RFC 9110 §7.6.2). */
function maxForwardsReply(head: RequestHead, received: readonly Field[]): Reply {
  if (head.method === 'OPTIONS') return { status: 200, reason: '', fields: ALLOW, body: '' };
  let body = `${head.method} ${head.target} HTTP/1.${head.minorVersion}\r\n`;
  for (const field of received) if (!PRIVATE_FIELDS.some((name) => field.isNamed(name))) body += field.line;
  return { status: 200, reason: '', fields: [fieldOf('Content-Type', 'message/http')], body: `${body}\r\n` };
}

/** Detects a forwarding loop by counting how often our name appears in Via (RFC 9110 §7.6.3). */
function isLoop(exchange: Exchange): boolean {
  const { head, engine } = exchange;
  if (!head.has(FIELD.via)) return false;
  let hops = 0;
  for (const entry of (head.field('via') ?? '').split(',')) {
    const [, name] = trimBlanks(entry).split(' ');
    if (name === engine.viaName) hops++;
  }
  return hops >= LOOP_MAX_HOPS;
}
