/** Phase 5, respond: builds the response for the client and chooses its body framing. */
import { withoutFields } from '../filter/headers.ts';
import { copyFields, droppedNames, fieldMask, HOP_BY_HOP } from '../http1/copy-fields.ts';
import { ERROR, type HttpError } from '../http1/errors.ts';
import type { ResponseHead } from '../http1/head.ts';
import { forwardableTrailers } from '../http1/trailers.ts';
import { FIELD } from '../http1/known-fields.ts';
import type { BodyFraming } from '../upstream/user.ts';
import type { Exchange } from './exchange.ts';
import { offersConnectionAuth } from './connection-auth.ts';
import { routeEdits } from './route-edits.ts';

const MASK = fieldMask(...HOP_BY_HOP);
/** RFC 9110 §8.6: no Content-Length in 1xx and 204. */
const NO_LENGTH_MASK = fieldMask(...HOP_BY_HOP, FIELD.contentLength);
const NO_EDITS: readonly string[] = [];
const SPACE = 0x20;
const CR = 0x0d;
const LAST_CHUNK = '0\r\n';

/** Returns the status line and the end-to-end fields for a backend's response. */
export function responseFields(exchange: Exchange, head: ResponseHead): string {
  const { engine, route } = exchange;
  exchange.noteResponseHead();
  if (head.status === 401 && offersConnectionAuth(head)) exchange.hasConnectionAuth = true;
  const edits = route === null ? null : routeEdits(route.spec).response;
  const names = droppedNames(head, edits === null ? NO_EDITS : edits.drop);
  let text = statusLineAndFields(head, head.status === 204 ? NO_LENGTH_MASK : MASK, names);
  if (edits !== null && edits.add !== '') text += edits.add;
  if (exchange.setCookie !== '') text += exchange.setCookie;
  if (exchange.pool?.spec.affinity?.type === 'cookie-learn') text += learnSession(exchange, head);
  if (head.indexOf(FIELD.date) < 0) text += engine.dateLine();
  // Keep a request ID that the backend set, because clients use it to refer to the request.
  if (edits?.hidesRequestId !== true && head.indexOf(FIELD.requestId) < 0) text += exchange.idLine;
  return text;
}

/** Returns the hop-by-hop fields of a backend's response that the client needs too. Filters do not see them. */
export function hopFields({ head: request }: Exchange, head: ResponseHead): string {
  const isChunkedHead = head.chunked && request.method === 'HEAD' && request.minorVersion === 1;
  const text = isChunkedHead ? 'Transfer-Encoding: chunked\r\n' : '';
  // A 426 must name the required protocol (RFC 9110 §15.5.22).
  return head.status === 426 ? `${text}Connection: Upgrade\r\nUpgrade: ${head.field('upgrade') ?? ''}\r\n` : text;
}

/** Chooses framing and keep-alive, records them in the exchange, and appends their fields and the final empty line. */
export function finishHead(exchange: Exchange, status: number, framing: BodyFraming, fields: string): string {
  const request = exchange.head;
  exchange.status = status;
  exchange.responded = true;
  exchange.upstreamFraming = framing;
  exchange.responseFraming = framingFor(exchange, framing);
  exchange.responseKeepAlive = exchange.responseFraming !== 'close' && mayPersist(exchange);
  let text = fields;
  if (exchange.responseFraming === 'chunked') text += 'Transfer-Encoding: chunked\r\n';
  if (!exchange.responseKeepAlive) text += 'Connection: close\r\n';
  else if (request.minorVersion === 0) text += 'Connection: keep-alive\r\n';
  return `${text}\r\n`;
}

function learnSession(exchange: Exchange, head: ResponseHead): string {
  const { pool, backend, engine } = exchange;
  if (pool === null || backend === null) return '';
  const values: string[] = [];
  for (let index = 0; index < head.fieldCount; index++)
    if (head.isNamed(index, 'set-cookie')) values.push(head.value(index));
  const login = { sent: exchange.header('cookie'), affinityKey: engine.context.affinityKey() };
  return engine.affinity.learn(pool, backend, values, login);
}

/** Forwards a 1xx response other than 101, unless the client does not expect it. */
export function writeInterim({ head: request, client, route }: Exchange, head: ResponseHead): void {
  if (request.minorVersion === 0) return;
  if (head.status === 100) {
    if (!request.expectContinue) return;
    request.expectContinue = false;
  }
  const dropped = route === null ? NO_EDITS : routeEdits(route.spec).response.drop;
  client.out.text(`${statusLineAndFields(head, NO_LENGTH_MASK, droppedNames(head, dropped))}\r\n`);
}

/** Sends 100 (Continue) in place of the backend, if the client is waiting for it. */
export function sendContinue(exchange: Exchange): void {
  const { head, client } = exchange;
  if (!head.expectContinue) return;
  head.expectContinue = false;
  exchange.dropsExpect = true;
  client.out.text('HTTP/1.1 100 Continue\r\n\r\n');
  client.out.flush();
}

/** Like {@link responseFields}, for a 101 response. */
export function switchingFields(exchange: Exchange, head: ResponseHead): string {
  const edits = exchange.route === null ? null : routeEdits(exchange.route.spec).response;
  const added = withoutFields(edits?.add ?? '', ['connection', 'upgrade']);
  const fields = statusLineAndFields(head, NO_LENGTH_MASK, droppedNames(head, edits?.drop ?? NO_EDITS)) + added;
  const id = edits?.hidesRequestId !== true && head.indexOf(FIELD.requestId) < 0 ? exchange.idLine : '';
  const isLearning = exchange.pool?.spec.affinity?.type === 'cookie-learn';
  const cookie = isLearning ? learnSession(exchange, head) : exchange.setCookie;
  return `${fields}${cookie}${id}Connection: Upgrade\r\nUpgrade: ${head.field('upgrade') ?? ''}\r\n`;
}

/** Whether another request may follow on the client's connection. */
export function mayPersist({ head, requestDone, client }: Exchange): boolean {
  const wanted = head.minorVersion === 1 ? !head.connectionClose : head.connectionKeepAlive;
  // If the response comes before the end of the request, the rest of the body is not read, so close the connection.
  return wanted && requestDone && !client.isEnding;
}

function framingFor({ head, client }: Exchange, framing: BodyFraming): BodyFraming {
  if (framing === 'none' || framing === 'length') return framing;
  return head.minorVersion === 0 || client.out.framesBodies ? 'close' : 'chunked';
}

/** Writes response content to the client, adding chunk framing to a close-delimited body if needed. */
export function writeContent(exchange: Exchange, buffer: Buffer, start: number, end: number): void {
  const { client, responseFraming, upstreamFraming } = exchange;
  const { out } = client;
  exchange.responseBytes += end - start;
  if (responseFraming === 'chunked' && upstreamFraming === 'close') {
    out.text(`${(end - start).toString(16)}\r\n`);
    out.copy(buffer, start, end);
    out.text('\r\n');
  } else out.copy(buffer, start, end);
}

/** Writes the end of a body of unknown length, with its trailers. On an error, writes nothing and returns the error. */
export function writeEnd(exchange: Exchange, trailers: string): HttpError | null {
  const { client, route, responseFraming, upstreamFraming, responseBytes } = exchange;
  const { out } = client;
  if (exchange.isResponseTooLong(responseBytes)) return ERROR.responseTooLarge;
  if (responseFraming !== 'chunked' && !out.framesBodies) return null;
  const dropped = trailers === '' || route === null ? NO_EDITS : routeEdits(route.spec).response.drop;
  const filtered = exchange.filters?.droppedFromResponse;
  const lines = forwardableTrailers(trailers, filtered === undefined ? dropped : [...dropped, ...filtered], true);
  if (lines === null) return ERROR.upstreamInvalid;
  if (responseFraming === 'chunked' && upstreamFraming === 'close') out.text(LAST_CHUNK);
  out.trailers(lines);
  return null;
}

function statusLineAndFields(head: ResponseHead, mask: Uint8Array, names: readonly string[]): string {
  const { raw } = head;
  const endsWithCrLf = raw.charCodeAt(head.fieldsStart - 2) === CR;
  if (head.minorVersion === 1 && raw.charCodeAt(7) === 0x31 && raw.charCodeAt(12) === SPACE && endsWithCrLf)
    return copyFields(head, 0, mask, names);
  const phrase = raw.slice(13, head.fieldsStart - (endsWithCrLf ? 2 : 1));
  return `HTTP/1.1 ${head.status} ${phrase}\r\n${copyFields(head, head.fieldsStart, mask, names)}`;
}
