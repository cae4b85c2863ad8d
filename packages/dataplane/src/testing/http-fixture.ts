/** Test fixtures that put an in-process proxy in front of raw TCP backends and close everything after the test. */
import { onTestFinished } from 'vitest';
import type { ListenerSpec, PoolSpec, RoutingSnapshot } from '@flotilla/shared';
import { InProcessProxy } from './in-process-proxy.ts';
import { OK_RESPONSE, RawBackend, rawRequest } from './raw-tcp.ts';
import type { RawPeer } from './raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routingSnapshot } from './snapshots.ts';

export interface HttpFixtureOptions {
  readonly listener?: Partial<ListenerSpec>;
  readonly pool?: Partial<PoolSpec>;
  readonly upstream?: Partial<PoolSpec['upstream']>;
  readonly snapshot?: Partial<RoutingSnapshot>;
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Collects trace spans for sampled requests. */
  readonly spans?: boolean;
  readonly overrides?: InProcessProxy['overrides'];
}

export async function startBackend(
  respond: (request: number, peer: RawPeer) => string | null = () => OK_RESPONSE,
  port = 0,
): Promise<RawBackend> {
  const backend = await RawBackend.start(respond, port);
  onTestFinished(() => backend.close());
  return backend;
}

/** Builds a snapshot whose pool `app` has backends b1, b2, … on the given ports. */
export function fixtureSnapshot(ports: readonly number[], options: HttpFixtureOptions = {}): RoutingSnapshot {
  const backends = ports.map((port, index) => backendSpec(`b${index + 1}`, { port, slot: index }));
  const plain = poolSpec('app', { backends, ...options.pool });
  const pool = { ...plain, upstream: { ...plain.upstream, ...options.upstream } };
  return routingSnapshot({
    listeners: [listenerSpec('web', options.listener)],
    pools: [pool],
    ...options.snapshot,
  });
}

export async function startProxy(ports: readonly number[], options: HttpFixtureOptions = {}): Promise<InProcessProxy> {
  const proxy = new InProcessProxy(fixtureSnapshot(ports, options));
  if (options.spans === true) proxy.spans = [];
  if (options.overrides !== undefined) proxy.overrides = options.overrides;
  await proxy.listen(options.tls === undefined ? {} : { tls: options.tls });
  onTestFinished(() => proxy.close());
  return proxy;
}

/** Starts one backend that responds with the result of `respond`, and a proxy in front of it. */
export async function startFixture(
  respond: (request: number, peer: RawPeer) => string | null = () => OK_RESPONSE,
  options: HttpFixtureOptions = {},
): Promise<{ readonly backend: RawBackend; readonly proxy: InProcessProxy; readonly port: number }> {
  const backend = await startBackend(respond);
  const proxy = await startProxy([backend.port], options);
  return { backend, proxy, port: proxy.port };
}

export const CLOSE = 'Connection: close\r\n';

/** Builds a GET request with `Connection: close`. */
export const get = (fields = '', target = '/'): string => `GET ${target} HTTP/1.1\r\nHost: a\r\n${fields}${CLOSE}\r\n`;

export const response = (fields: string, body = ''): string =>
  `HTTP/1.1 200 OK\r\n${fields}Content-Length: ${body.length}\r\n\r\n${body}`;

/**
 * Sends one raw request through a proxy. Returns the bytes that reached the backend (`sent`) and the client (`got`).
 */
export async function proxyRequest(
  request: string,
  reply = OK_RESPONSE,
  options: HttpFixtureOptions = {},
): Promise<{ sent: string; got: string }> {
  const { backend, port } = await startFixture(() => reply, options);
  const got = await rawRequest(port, request);
  return { sent: backend.received, got };
}
