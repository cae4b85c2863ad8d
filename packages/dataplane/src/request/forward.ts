/** Phase 4, forward: builds the request for the backend from the client's header lines and our own. */
import { backendAuthority } from '@flotilla/shared';
import { withoutFields } from '../filter/headers.ts';
import { copyFields, droppedNames, fieldMask, HOP_BY_HOP } from '../http1/copy-fields.ts';
import type { RequestHead } from '../http1/head.ts';
import { FIELD } from '../http1/known-fields.ts';
import { forwardableTrailers } from '../http1/trailers.ts';
import { withoutUnderscoreFields } from '../http1/underscore-fields.ts';
import type { ClientSide } from './client.ts';
import type { Exchange } from './exchange.ts';
import { flat } from './flat.ts';
import { forwardedLine } from './forwarded.ts';
import { idLine, requestIdLine } from './request-id.ts';
import { rewriteTarget, routeEdits } from './route-edits.ts';
import { replacedTraceFields } from './trace-context.ts';

const NO_NAMES: readonly string[] = [];
const FORWARDING = [
  FIELD.forwardedFor,
  FIELD.forwardedProto,
  FIELD.forwardedHost,
  FIELD.forwardedOther,
  FIELD.forwardedLookalike,
  FIELD.requestId,
] as const;
/** Fields dropped from an untrusted client, whose forwarding headers could be forged. */
const UNTRUSTED_MASK = fieldMask(...HOP_BY_HOP, ...FORWARDING);
/** Fields dropped from a trusted proxy. X-Forwarded-For is rebuilt with the peer appended, and the others are kept. */
const TRUSTED_MASK = fieldMask(...HOP_BY_HOP, FIELD.forwardedFor, FIELD.forwardedLookalike);

/** Returns the request head in Latin-1, including the final empty line. Called once per attempt. */
export function requestHeadText(exchange: Exchange): string {
  const { head, route, engine, view } = exchange;
  if (route === null) return '';
  exchange.noteSent();
  const edits = routeEdits(route.spec);
  const mask = exchange.trusted ? TRUSTED_MASK : UNTRUSTED_MASK;
  let names = droppedNames(head, edits.request.drop);
  if (exchange.traceLine !== '') names = [...names, ...replacedTraceFields(exchange)];
  if (exchange.dropsExpect) names = [...names, 'expect'];
  if (exchange.trusted && !keepsRealIp(head)) names = [...names, 'x-real-ip'];
  const addsForwarded = exchange.listener.spec.forwardedHeader === true && !edits.request.drop.includes('forwarded');
  if (addsForwarded) names = [...names, 'forwarded'];
  let text: string;
  if (edits.host === null && edits.base === null && view === null && isPlain(exchange)) {
    text = copyFields(head, head.startLine, mask, names);
  } else text = rewritten(exchange, mask, names);
  if (exchange.forwardingLines === '') exchange.forwardingLines = forwardingLines(exchange);
  const { add, replaced } = edits.request;
  text += withoutFields(exchange.forwardingLines, replaced);
  if (addsForwarded) text += forwardedLine(exchange);
  if (exchange.traceLine !== '' && !edits.request.drop.includes('traceparent')) text += exchange.traceLine;
  if (view === null) text += add;
  if (head.chunked) text += 'Transfer-Encoding: chunked\r\n';
  else if (exchange.addsLength) text += `Content-Length: ${head.contentLength}\r\n`;
  if (exchange.upgradeRequested) text += `Connection: Upgrade\r\nUpgrade: ${head.field('upgrade')}\r\n`;
  if (!edits.hidesVia)
    text += exchange.client.out.framesBodies ? engine.via2 : head.minorVersion === 0 ? engine.via10 : engine.via11;
  if (view === null) return `${text}\r\n`;
  // A filter that hides its own cookie writes the others back, which must not undo the route's removal.
  if (edits.request.drop.includes('cookie')) view.headers.drop('cookie');
  const fieldsStart = text.indexOf('\n') + 1;
  return `${text.slice(0, fieldsStart)}${view.headers.edited(text.slice(fieldsStart), add)}\r\n`;
}

/**
 * X-Real-IP is trusted only if X-Forwarded-For is absent. Many proxies write X-Forwarded-For but pass on an X-Real-IP
 * that their client may have forged.
 */
function keepsRealIp(head: RequestHead): boolean {
  return head.indexOf(FIELD.forwardedFor) < 0 && head.field('x-real-ip') !== undefined;
}

/**
 * Returns the request trailers to forward, without fields that were removed from the head. Null if they are malformed.
 */
export function requestTrailers({ head, listener, route, view }: Exchange, trailers: string): string | null {
  if (trailers === '') return forwardableTrailers('', NO_NAMES);
  const dropped = route === null ? NO_NAMES : routeEdits(route.spec).request.drop;
  const kept = forwardableTrailers(trailers, droppedNames(head, [...dropped, ...(view?.headers.dropped ?? [])]));
  return kept !== null && listener.spec.dropUnderscoreHeaders === true ? withoutUnderscoreFields(kept) : kept;
}

/** Returns whether the request line and Host can be forwarded unchanged. */
function isPlain(exchange: Exchange): boolean {
  const { head } = exchange;
  return (
    head.minorVersion === 1 &&
    head.targetAsSent &&
    head.hostAsSent &&
    head.maxForwards === -1 &&
    head.raw.charCodeAt(head.fieldsStart - 3) === 0x31
  );
}

function rewritten(exchange: Exchange, mask: Uint8Array, names: readonly string[]): string {
  const { head, route, backend } = exchange;
  if (route === null || backend === null) return '';
  const host = routeEdits(route.spec).host ?? (head.host === '' ? backendAuthority(backend) : head.host);
  const target = exchange.view?.newTarget ?? rewriteTarget(route.spec, head.target);
  const own = mask.slice();
  own[FIELD.host] = 1;
  // Expect is ignored in HTTP/1.0 (RFC 9110 §10.1.1), but would take effect in the forwarded HTTP/1.1 request.
  if (head.minorVersion === 0) own[FIELD.expect] = 1;
  let text = `${head.method} ${target} HTTP/1.1\r\nHost: ${host}\r\n`;
  if (head.maxForwards > 0) {
    own[FIELD.maxForwards] = 1;
    text += `Max-Forwards: ${head.maxForwards - 1}\r\n`;
  }
  return text + copyFields(head, head.fieldsStart, own, names);
}

/** Builds the forwarding headers that depend only on the connection and the host, and can therefore be cached. */
function peerLines({ remoteAddress: peer, scheme, certificateField }: ClientSide, host: string): string {
  const forwardedHost = host === '' ? '' : `X-Forwarded-Host: ${host}\r\n`;
  const from = `X-Forwarded-For: ${peer}\r\nX-Forwarded-Proto: ${scheme}\r\n`;
  return flat(from, forwardedHost, 'X-Real-IP: ', peer, '\r\n', certificateField);
}

function forwardingLines(exchange: Exchange): string {
  const { head, client } = exchange;
  requestIdLine(exchange);
  const peer = client.remoteAddress;
  if (!exchange.trusted) {
    if (exchange.peerLines === '' || exchange.peerLinesHost !== head.host) {
      exchange.peerLinesHost = head.host;
      exchange.peerLines = peerLines(client, head.host);
    }
    return exchange.peerLines + (exchange.clientRequestId === '' ? exchange.idLine : idLine(exchange.requestId));
  }
  const before = head.field('x-forwarded-for');
  let lines = `X-Forwarded-For: ${before === undefined || before === '' ? '' : `${before}, `}${peer}\r\n`;
  if (head.indexOf(FIELD.forwardedProto) < 0) lines += `X-Forwarded-Proto: ${client.scheme}\r\n`;
  if (head.indexOf(FIELD.forwardedHost) < 0 && head.host !== '') lines += `X-Forwarded-Host: ${head.host}\r\n`;
  if (!keepsRealIp(head)) lines += `X-Real-IP: ${exchange.clientIp}\r\n`;
  if (head.indexOf(FIELD.requestId) < 0) lines += `X-Request-Id: ${exchange.requestId}\r\n`;
  return lines + client.certificateField;
}
