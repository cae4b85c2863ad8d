/**
 * Probes over HTTP/2: a plain request for h2 and h2c pools, and the standard gRPC health check
 * (grpc.health.v1.Health/Check), which takes the service name from the pool's health `path`.
 */
import { connect as connectHttp2, constants, type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { errorText, targetText } from '@flotilla/shared';
import { examinesBody } from '@flotilla/shared/schema';
import type { Attempt, Outcome } from './attempt.ts';
import { down } from './conversation.ts';
import { hostField, httpFields, requestFields } from './http-request.ts';
import {
  busy,
  evaluatePage,
  evaluateRole,
  evaluateStatus,
  mayReportRole,
  pageMaxBytes,
  withBody,
} from './http-response.ts';
import { PROBE_BODY_MAX_BYTES } from './limits.ts';
import { mayReject } from './rejections.ts';
import { evaluateBody, evaluateEncoding } from './scripts/http-body.ts';
import type { ProbeTarget } from './target.ts';

/** grpc.health.v1.HealthCheckResponse.ServingStatus */
const SERVING = 1;
const STATUS_NAMES = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
/** The gRPC status of a server that sheds load. */
const RESOURCE_EXHAUSTED = '8';
const RESET = 'stream reset before the end of the body';

export function probeHttp2(target: ProbeTarget, socket: Socket, attempt: Attempt): void {
  const { health } = target;
  const session = open(target, socket, attempt);
  const request = session.request({
    ':method': health.method,
    ':path': targetText(health.path),
    // Node.js would append the default port, which clients leave out.
    ...(target.isPage && { ':authority': hostField(target) }),
    ...Object.fromEntries(httpFields(target)),
  });
  request.on('response', (fields) => {
    const status = Number(fields[':status']);
    if (target.isPage) {
      const head = { status, location: fields.location, contentType: fields['content-type'] };
      const maxBytes = pageMaxBytes(head.contentType);
      attempt.response = head;
      if (maxBytes === 0) return settle(attempt, evaluatePage(target, status));
      // Node.js reports a reset with NO_ERROR as the end of the body.
      const length = status === 304 ? 0 : Math.min(Number(fields['content-length'] ?? 0), maxBytes);
      const evaluate = (body: string): Outcome => {
        attempt.response = withBody(head, body);
        return body.length < length ? down(RESET) : evaluatePage(target, status, body);
      };
      return examineBody(request, attempt, evaluate, maxBytes);
    }
    attempt.response = { status };
    const outcome = evaluateStatus(target, status, { get: (name) => fields[name]?.toString() });
    if (outcome.ok && examinesBody(health)) {
      const failure = evaluateEncoding(fields['content-encoding']);
      if (failure !== null) return settle(attempt, failure);
      return examineBody(request, attempt, (body) => evaluateBody(health, status, body));
    }
    if (!mayReportRole(health, status) && !mayReject(target, status)) return settle(attempt, outcome);
    attempt.decided = outcome;
    const explain = (body: string): Outcome =>
      mayReportRole(health, status)
        ? (evaluateRole(health, body) ?? outcome)
        : evaluateStatus(target, status, undefined, body);
    examineBody(request, attempt, (body) => (attempt.decided = explain(body)));
  });
  request.on('error', (error) => attempt.settle(false, error.message));
  request.end();
}

const settle = (attempt: Attempt, { ok, detail, code }: Outcome): void => attempt.settle(ok, detail, code);

function examineBody(
  stream: ClientHttp2Stream,
  attempt: Attempt,
  evaluate: (body: string) => Outcome,
  maxBytes = PROBE_BODY_MAX_BYTES,
): void {
  let body = '';
  const finish = (): void => {
    stream.removeAllListeners('data').removeAllListeners('end');
    try {
      settle(attempt, evaluate(body));
    } catch (error) {
      attempt.settle(false, errorText(error));
    }
  };
  attempt.describeTimeout = (timeoutMs) => `timeout after ${timeoutMs} ms: expected the rest of the body`;
  stream.on('data', (chunk: Buffer) => {
    body += chunk.toString('latin1');
    if (body.length >= maxBytes) finish();
  });
  // Node.js also emits `end` for a stream that was cancelled or lost its connection.
  stream.on('end', () => (stream.rstCode ? attempt.settle(false, RESET) : finish()));
}

export function probeGrpc(target: ProbeTarget, socket: Socket, attempt: Attempt): void {
  const session = open(target, socket, attempt);
  const request = session.request({
    ':method': 'POST',
    ':path': '/grpc.health.v1.Health/Check',
    'content-type': 'application/grpc',
    te: 'trailers',
    ...Object.fromEntries(requestFields(target, [])),
  });
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  request.on('data', (chunk: Buffer) => {
    sizeBytes += chunk.length;
    if (sizeBytes > PROBE_BODY_MAX_BYTES) attempt.settle(false, 'response too large');
    else chunks.push(chunk);
  });
  let status = '';
  request.on('response', (headers) => (status = String(headers['grpc-status'] ?? status)));
  request.on('trailers', (headers) => (status = String(headers['grpc-status'] ?? status)));
  request.on('end', () => {
    if (status === RESOURCE_EXHAUSTED) settle(attempt, busy(target, `grpc status ${status}`));
    else if (status !== '0') attempt.settle(false, `grpc status ${status === '' ? 'missing' : status}`);
    else settleServing(Buffer.concat(chunks), attempt);
  });
  request.on('error', (error) => attempt.settle(false, error.message));
  request.end(checkRequest(target.health.path));
}

function settleServing(frame: Buffer, attempt: Attempt): void {
  // Frame: compressed flag, length, then field 1 (varint) of HealthCheckResponse; absent means 0, UNKNOWN.
  const serving = frame.length >= 7 && frame[0] === 0 && frame[5] === 0x08 ? (frame[6] ?? 0) : 0;
  attempt.settle(serving === SERVING, STATUS_NAMES[serving] ?? `serving status ${serving}`);
}

/** Encodes a HealthCheckRequest as a gRPC frame. The paths `/ready` (the default) and `/` check the whole server. */
function checkRequest(path: string): Buffer {
  const service = Buffer.from(path === '/ready' || path === '/' ? '' : path.replace(/^\//, ''));
  // Field 1 is a string. Its length is a varint, which takes two bytes from 128 upward.
  const { length } = service;
  const field = length < 0x80 ? [0x0a, length] : [0x0a, (length & 0x7f) | 0x80, length >> 7];
  const message = length === 0 ? service : Buffer.concat([Buffer.from(field), service]);
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

function open(target: ProbeTarget, socket: Socket, attempt: Attempt): ClientHttp2Session {
  const session = connectHttp2(`${target.tls === null ? 'http' : 'https'}://${hostField(target)}`, {
    createConnection: () => socket,
    settings: { enablePush: false },
  });
  session.on('error', (error) => attempt.settle(false, error.message));
  session.on('goaway', (code) => {
    if (code !== constants.NGHTTP2_NO_ERROR) attempt.settle(false, `GOAWAY ${code}`);
  });
  return session;
}
