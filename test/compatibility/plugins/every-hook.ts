/**
 * A plug-in for 0.3.0 that uses every type, hook and member of that version, and reports what it sees. It stands for the
 * code of users: if it no longer compiles or runs, fix the interface, not this file.
 */
import { appendFileSync } from 'node:fs';
import { Transform } from 'node:stream';
import type {
  FilterFactory,
  FilterRequest,
  FilterResponse,
  FilterResult,
  FilterServices,
  HeaderEditor,
  HeaderField,
  HttpFilter,
  LocalResponse,
  Subrequest,
  Subresponse,
} from '@flotilla/plugin';

interface Config {
  readonly logFile: string;
}

interface State {
  startedMs: number;
}

/** The annotations make the type checker compare each member with its type in 0.3.0. */
const texts = (...values: string[]): string[] => values;
const numbers = (...values: number[]): number[] => values;
const decode = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString());

function editHeaders(headers: HeaderEditor): object {
  headers.set('x-edited', 'a');
  headers.append('x-edited', 'b');
  headers.remove('x-removed');
  const combined: string | undefined = headers.get('X-Edited');
  const fields: readonly HeaderField[] = headers.entries();
  return {
    combined,
    all: texts(...headers.getAll('x-edited')),
    fields: fields.filter(([name]) => name === 'x-edited'),
  };
}

async function callBackend(services: FilterServices, signal: AbortSignal): Promise<object> {
  const request: Subrequest = {
    method: 'POST',
    target: '/subrequest',
    headers: [['x-secret', services.secret('token')]],
    body: new Uint8Array(3),
    timeoutMs: 10_000,
    maxBodyBytes: 10_000,
    signal,
  };
  const response: Subresponse = await services.subrequest('api', request);
  const { path, headers, body } = JSON.parse(decode(response.body) ?? '');
  const type = response.headers.find(([name]) => name.toLowerCase() === 'content-type')?.[1];
  return { status: numbers(response.status), type, path, secret: headers['x-secret'], bytes: body.bytes };
}

async function describeRequest(request: FilterRequest, services: FilterServices): Promise<object> {
  const scheme: 'http' | 'https' = request.scheme;
  return {
    client: texts(request.method, scheme, request.clientIp, request.host, request.authority),
    port: numbers(request.port),
    target: texts(request.path, request.query, request.target),
    captures: texts(...request.captures),
    location: texts(services.listener, services.route),
    headers: editHeaders(request.headers),
    body: decode(await request.readBody(100)),
    subrequest: await callBackend(services, request.signal),
  };
}

function describeResponse(response: FilterResponse): object {
  const source: 'backend' | 'local' = response.source;
  const hasBody: boolean = response.hasBody;
  const [status, bodyBytes] = numbers(response.status, response.bodyBytes);
  return { status, source, reason: texts(response.reason), hasBody, bodyBytes };
}

const everyHook: FilterFactory<Config, State> = ({ logFile }, services): HttpFilter<State> => ({
  async onRequest(request, state): Promise<FilterResult> {
    state.startedMs = services.nowMs();
    services.count('seen');
    if (request.query === 'reject') {
      services.warn('a request is rejected', new Error('as requested'));
      return { status: 403, headers: [['x-local', 'yes']], body: 'no', reason: 'by-plugin' } satisfies LocalResponse;
    }
    request.headers.set('x-request', JSON.stringify(await describeRequest(request, services)));
    request.setTarget('/changed');
    return undefined;
  },
  onResponse(request, response, { startedMs = Infinity }) {
    const seen = {
      ...describeResponse(response),
      id: texts(request.requestId),
      isLater: services.nowMs() >= startedMs,
    };
    response.headers.set('x-response', JSON.stringify(seen));
    if (response.source === 'local')
      return response.replace({ status: 418, body: new TextEncoder().encode('replaced') });
    return response.transformBody(
      new Transform({ transform: (chunk, _, done) => done(null, chunk), flush: (done) => done(null, '\ntransformed') }),
    );
  },
  onComplete(request, state) {
    if (state.startedMs !== undefined) appendFileSync(logFile, `completed ${request.requestId}\n`);
  },
  close() {
    appendFileSync(logFile, `closed ${process.pid}\n`);
  },
});

export default everyHook;
