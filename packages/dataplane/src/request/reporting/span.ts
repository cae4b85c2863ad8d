/**
 * Builds the OpenTelemetry span of a request in OTLP JSON
 * (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding), following the semantic conventions for HTTP
 * servers. Queries and headers are omitted because they may contain secrets.
 */
import type { SpanIds } from '../../base/context.ts';
import { hostName } from '../../message/host.ts';
import type { Exchange } from '../exchange.ts';
import { identify } from '../headers/request-id.ts';

const SERVER = 2;
const FAILED = 2;
const FAILURE_STATUS = 500;
/** Other methods are reported as `_OTHER`, to keep the cardinality of span names low. */
const METHODS = new Set(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'TRACE', 'CONNECT']);

type Attribute = { readonly key: string; readonly value: object };

export function spanOf(exchange: Exchange, ids: SpanIds, durationMs: number, isFailure: boolean): object {
  const { head, route, status, reason, startedMs, timing } = exchange;
  const method = METHODS.has(head.method) ? head.method : '_OTHER';
  const match = route?.spec.match;
  const routePath = match?.path ?? match?.pathPrefix ?? '';
  // Convert monotonic times to wall clock times, anchored at the end of the request.
  const offsetMs = Date.now() - startedMs - durationMs;
  const event = (name: string, atMs = 0): object[] =>
    atMs < startedMs ? [] : [{ name, timeUnixNano: nanos(offsetMs + atMs) }];
  return {
    traceId: ids.traceId,
    spanId: ids.spanId,
    ...(ids.parentId === '' ? {} : { parentSpanId: ids.parentId }),
    name: `${method === '_OTHER' ? 'HTTP' : method}${routePath === '' ? '' : ` ${routePath}`}`,
    kind: SERVER,
    startTimeUnixNano: nanos(offsetMs + startedMs),
    endTimeUnixNano: nanos(offsetMs + startedMs + durationMs),
    attributes: attributes(exchange, method, routePath),
    events: [
      ...event('connection to the backend', timing?.assignedMs),
      ...event('request sent', timing?.sentMs),
      ...event('response begins', timing?.responseHeadMs),
    ],
    ...(isFailure || status >= FAILURE_STATUS ? { status: { code: FAILED, message: reason } } : {}),
  };
}

function attributes(exchange: Exchange, method: string, routePath: string): Attribute[] {
  const { head, client, listener, pool, backend, status, reason } = exchange;
  const attempts = exchange.selector.retriesCount;
  if (exchange.requestId === '') identify(exchange);
  const failure = reason === '' && status >= FAILURE_STATUS ? String(status) : reason;
  return [
    text('http.request.method', method),
    ...(method === head.method ? [] : [text('http.request.method_original', head.method)]),
    text('url.scheme', client.scheme),
    text('url.path', exchange.path),
    ...(routePath === '' ? [] : [text('http.route', routePath)]),
    text('server.address', hostName(head.host)),
    text('client.address', exchange.clientIp),
    text('network.protocol.version', client.out.framesBodies ? '2' : `1.${head.minorVersion}`),
    ...(status === 0 ? [] : [number('http.response.status_code', status)]),
    ...(failure === '' ? [] : [text('error.type', failure)]),
    text('flotilla.listener', listener.spec.name),
    ...(pool === null ? [] : [text('flotilla.pool', pool.spec.name)]),
    ...(backend === null ? [] : [text('flotilla.backend', backend.id)]),
    ...(attempts === 0 ? [] : [number('flotilla.retries', attempts)]),
    text('flotilla.request_id', exchange.requestId),
  ];
}

const text = (key: string, stringValue: string): Attribute => ({ key, value: { stringValue } });
/** OTLP JSON encodes 64-bit integers as strings. */
const number = (key: string, value: number): Attribute => ({ key, value: { intValue: String(value) } });

/** Formats Unix nanoseconds, rounded to microseconds because a double has no more precision. */
const nanos = (ms: number): string => `${Math.round(ms * 1_000)}000`;
