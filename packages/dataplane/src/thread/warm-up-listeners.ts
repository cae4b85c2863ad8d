/**
 * Temporary copies of the configured listeners, one of each kind, for warm-up. They run the real code with the real
 * settings, but listen on ephemeral loopback ports, forward to the warm-up backend, and have their own counters, limits
 * and sessions.
 */
import { BACKEND_SLOTS_MAX } from '@flotilla/shared';
import type { ListenerSpec, PoolSpec, RouteSpec, RoutingSnapshot } from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import type { DataplaneContext } from '../base/context.ts';
import { Timers } from '../base/timers.ts';
import { Traces } from '../base/traces.ts';
import { Admission } from '../listeners/admission.ts';
import { type ListenerEnvironment, StreamListener } from '../listeners/stream-listener.ts';
import { TcpEndpoint } from '../listeners/tcp-endpoint.ts';
import { UdpEndpoint } from '../listeners/udp-endpoint.ts';
import { UdpListener } from '../listeners/udp-listener.ts';
import { StatsRecorder } from '../metrics/stats-recorder.ts';
import { buildTable } from '../routing/build-table.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { ListenerTable, RoutingTable } from '../routing/table.ts';
import { retireUpstream } from '../upstream/pool-factory.ts';
import { type WarmUpProtocol, LOOPBACK } from './warm-up-backend.ts';
import { protocols } from './protocol-table.ts';

type BackendPorts = Readonly<Record<WarmUpProtocol, number>>;

export interface WarmUpListeners {
  readonly listeners: readonly { readonly port: number; readonly spec: ListenerSpec }[];
  close(): void;
}

export async function openWarmUpListeners(real: RoutingTable, ports: BackendPorts): Promise<WarmUpListeners> {
  const registry = new RuntimeRegistry(privateCounts(BACKEND_SLOTS_MAX), retireUpstream);
  const inputs = { nowMs: () => performance.now(), logNowMs: () => real.logNowMs(), random: Math.random };
  const table = buildTable(warmUpSnapshot(real, ports), registry, inputs);
  const timers = new Timers();
  timers.start();
  const context: DataplaneContext = {
    table: () => table,
    stats: new StatsRecorder(),
    draining: () => false,
    random: Math.random,
    shedRatio: () => 0,
    nowMs: () => performance.now(),
    timers,
    viaName: () => real.settings.viaName,
    affinityKey: () => real.settings.affinityKey,
    log: createLogger({ level: 'silent', nodeId: '', thread: '' }),
    accessLog: () => {},
    reportFailure: () => {},
    traces: new Traces(
      () => timers.nowMs,
      () => {},
    ),
    reportOutlier: () => {},
  };
  const admission = new Admission(new SharedArrayBuffer(0), 0);
  const all = [...table.listeners.values()].map((listenerTable) =>
    onLoopback(listenerTable, { context, admission, protocols }),
  );
  const errors = await Promise.all(
    all.map(async ({ listener, endpoint }) => listener.update(listener.table()) || endpoint.open()),
  );
  return {
    listeners: all
      .filter((_, index) => errors[index] === '')
      .map(({ listener, endpoint }) => ({ port: endpoint.boundPort, spec: listener.table().spec })),
    close() {
      for (const { listener, endpoint } of all) {
        endpoint.close();
        listener.stopAccepting();
        listener.destroyConnections();
      }
      registry.sweep(new Set());
      timers.close();
    },
  };
}

function onLoopback(table: ListenerTable, environment: ListenerEnvironment) {
  const address = { host: LOOPBACK, port: 0, isBindAddress: true };
  const { log } = environment.context;
  if (table.spec.protocol === 'udp') {
    const listener = new UdpListener(table, environment);
    return { listener, endpoint: new UdpEndpoint(address, listener, log) };
  }
  const listener = new StreamListener(table, environment);
  return { listener, endpoint: new TcpEndpoint(address, listener, log) };
}

/** Maximum number of routes inspected per listener. Inspecting a route compiles it and its pools. */
const ROUTES_MAX_COUNT = 128;

function warmUpSnapshot(real: RoutingTable, ports: BackendPorts): RoutingSnapshot {
  const listeners: ListenerSpec[] = [];
  const pools: PoolSpec[] = [];
  for (const table of real.listeners.values())
    for (const { spec: route } of table.routes().take(table.spec.engine === 'kernel' ? 0 : ROUTES_MAX_COUNT)) {
      const { spec } = table;
      const pool = real.pools.get(firstPool(route) ?? '')?.spec;
      if (pool === undefined) continue;
      // After reading the server name, a tls listener runs the same code as a tcp listener.
      const protocol = spec.protocol === 'tls' ? 'tcp' : spec.protocol;
      const upstreamProtocol = backendProtocol(protocol, pool);
      const name = `${protocol}-${upstreamProtocol}`;
      // One listener per kind is enough, since the others run the same code.
      if (listeners.some((other) => other.name === name)) continue;
      pools.push(warmUpPool(pool, name, upstreamProtocol, ports[upstreamProtocol]));
      listeners.push({
        ...spec,
        name,
        protocol,
        port: 0,
        tls: spec.tls === null ? null : { ...spec.tls, clientCa: null, clientAuth: 'optional' },
        proxyProtocol: { accept: false, trusted: [] },
        // All warm-up clients share one address.
        maxConnectionsPerClient: 0,
        routes: [catchAllRoute(route, name)],
      });
    }
  const { index, revision, settings, virtualAddresses } = real;
  const certificates = listeners.flatMap(({ tls }) => real.certificates.get(tls?.certificates[0] ?? null) ?? []);
  return { index, revision, logTimeMs: real.logNowMs(), settings, virtualAddresses, listeners, pools, certificates };
}

function backendProtocol(protocol: ListenerSpec['protocol'], { upstream }: PoolSpec): WarmUpProtocol {
  if (protocol === 'udp') return 'udp';
  return protocol === 'tcp' || upstream.protocol === 'http1' ? 'http1' : 'h2c';
}

function firstPool(route: RouteSpec): string | undefined {
  return route.action.type === 'pool' ? route.action.split[0]?.pool : undefined;
}

function catchAllRoute(route: RouteSpec, pool: string): RouteSpec {
  const match = { host: null, pathPrefix: null, path: null, method: null, headers: [], sni: null };
  return { ...route, match, action: { type: 'pool', split: [{ pool, weight: 1 }] } };
}

function warmUpPool(pool: PoolSpec, name: string, protocol: WarmUpProtocol, port: number): PoolSpec {
  const backend = { id: name, host: LOOPBACK, port, weight: 100, state: 'enabled', verdict: 'up' } as const;
  return {
    ...pool,
    name,
    affinity: null,
    upstream: { ...pool.upstream, protocol: protocol === 'h2c' ? 'h2c' : 'http1', tls: null, proxyProtocol: 'none' },
    backends: [0, 1].map((slot) => ({ ...backend, id: `${name}${slot}`, upSinceMs: 0, priority: 0, tags: {}, slot })),
  };
}
