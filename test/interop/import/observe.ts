/** Echo backends, and a client that records what a proxy in front of them does with a request. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import type { Probe } from './requests.ts';

/** A flat record, such as `status`, `pool`, `target`, `request.x-user` and `response.location`. */
export type Observation = Readonly<Record<string, string>>;

const TLS = { cert: CERTIFICATE_ONE.certPem, key: CERTIFICATE_ONE.keyPem };
const REQUEST_HEADERS = /^(x-|host$|cookie$|authorization$|user-agent$|referer$)/;
const RESPONSE_HEADERS =
  /^(x-(?!echo|request-id|flotilla-error)|location$|set-cookie$|strict-transport|access-control)/;

/** The backend describes the request in a header, so that responses to HEAD have it too. `path` is a Unix socket. */
export async function startEcho(pool: string, isTls: boolean, path?: string) {
  const listener: http.RequestListener = ({ url, method, headers }, response) => {
    const seen = Object.entries(headers).filter(([name]) => REQUEST_HEADERS.test(name));
    const echo = {
      pool,
      method,
      target: url,
      ...Object.fromEntries(seen.map(([name, value]) => [`request.${name}`, value])),
    };
    // A real backend decodes the path, so it does not matter whether a proxy has.
    const status = /(?:m|%6d)issing/.test(url ?? '') ? 404 : 200;
    response.writeHead(status, { 'x-echo': JSON.stringify(echo), 'x-powered-by': 'echo', 'content-length': 0 }).end();
  };
  const server = isTls ? https.createServer(TLS, listener) : http.createServer(listener);
  await once(
    server.listen(path === undefined ? { port: 0, host: '127.0.0.1' } : { path, writableAll: true }),
    'listening',
  );
  const close = (): void => server.close().closeAllConnections();
  return { port: (server.address() as AddressInfo).port, close };
}

/** Sends the requests one after the other, on one connection per source address and server name. */
export async function observeAll(probes: readonly Probe[], tlsPort: number): Promise<Observation[]> {
  const agents = {
    http: new http.Agent({ keepAlive: true }),
    https: new https.Agent({ keepAlive: true, rejectUnauthorized: false }),
  };
  const observations = [];
  for (const probe of probes)
    observations.push(await observe(probe, probe.port === tlsPort ? agents.https : agents.http));
  agents.http.destroy();
  agents.https.destroy();
  return observations;
}

/** Without an agent, the request has a connection of its own. */
export async function observe(probe: Probe, agent: http.Agent | false = false): Promise<Observation> {
  const { port, source, method, host, path, query, headers } = probe;
  const scheme = agent instanceof https.Agent ? 'https' : 'http';
  const outgoing = { http, https }[scheme].request({
    agent,
    host: '127.0.0.1',
    port,
    localAddress: source,
    servername: probe.usual?.host ?? host,
    method,
    path: query === '' ? path : `${path}?${query}`,
    headers: { ...headers, host },
  });
  let response: http.IncomingMessage;
  try {
    [response] = await once(outgoing.end(), 'response');
  } catch {
    return { status: 'closed' };
  }
  const body = await text(response);
  const { location, 'x-echo': echo = '{}', 'www-authenticate': challenge } = response.headers;
  const fields = Object.entries(response.headers).filter(([name]) => RESPONSE_HEADERS.test(name));
  return {
    status: String(response.statusCode),
    ...JSON.parse(String(echo)),
    ...Object.fromEntries(fields.map(([name, value]) => [`response.${name}`, String(value)])),
    ...(location !== undefined && {
      'response.location': absoluteUrl(location, `${scheme}://${host}`, port),
    }),
    ...(challenge !== undefined && { realm: /realm="(.*?)"/.exec(challenge)?.[1] }),
    ...(response.statusCode === 200 && { body }),
  };
}

/** Drops the ports of the listener and of the Host header. They are equal for real clients, but not for probes. */
function absoluteUrl(location: string, base: string, port: number): string {
  return (URL.parse(location, base)?.href ?? location).replace(new RegExp(`^(\\w+://[^/:]+):(${port}|81)/`), '$1/');
}
