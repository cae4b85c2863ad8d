/**
 * A listener of each kind that is configured once more, for a moment and for nobody: on ports of their own on the loopback interface, before one inner
 * backend, with counters, limits and sessions that nobody reads. What serves is the real code with the real settings.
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
import { retireUpstream } from '../upstream/pool-of.ts';
import { type InnerProtocol, LOOPBACK } from './inner-backend.ts';
import { protocols } from './protocol-table.ts';

type InnerPorts = Readonly<Record<InnerProtocol, number>>;

export interface Rehearsal {
  readonly listeners: readonly { readonly port: number; readonly spec: ListenerSpec }[];
  close(): void;
}

export async function openRehearsal(real: RoutingTable, ports: InnerPorts): Promise<Rehearsal> {
  const registry = new RuntimeRegistry(privateCounts(BACKEND_SLOTS_MAX), retireUpstream);
  const inputs = { nowMs: () => performance.now(), logNowMs: () => real.logNowMs(), random: Math.random };
  const table = buildTable(rehearsed(real, ports), registry, inputs);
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
  const all = [...table.listeners.values()].map((one) => onLoopback(one, { context, admission, protocols }));
  const errors = await Promise.all(
    all.map(async ({ listener, endpoint }) => listener.update(listener.table()) || endpoint.open()),
  );
  return {
    listeners: all
      .filter((_, at) => errors[at] === '')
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

/** Routes that are looked at for each listener. Looking at a route compiles it, with its pools. */
const ROUTES_MAX_COUNT = 128;

function rehearsed(real: RoutingTable, ports: InnerPorts): RoutingSnapshot {
  const listeners: ListenerSpec[] = [];
  const pools: PoolSpec[] = [];
  for (const table of real.listeners.values())
    for (const { spec: route } of table.routes().take(table.spec.engine === 'kernel' ? 0 : ROUTES_MAX_COUNT)) {
      const { spec } = table;
      const pool = real.pools.get(firstPool(route) ?? '')?.spec;
      if (pool === undefined) continue;
      // Once it has read the server name, a tls listener is a tcp one.
      const protocol = spec.protocol === 'tls' ? 'tcp' : spec.protocol;
      const inner = innerProtocol(protocol, pool);
      const name = `${protocol}-${inner}`;
      // Others of its kind run the same code.
      if (listeners.some((one) => one.name === name)) continue;
      pools.push(innerPool(pool, name, inner, ports[inner]));
      listeners.push({
        ...spec,
        name,
        protocol,
        port: 0,
        tls: spec.tls === null ? null : { ...spec.tls, clientCa: null, clientAuth: 'optional' },
        proxyProtocol: { accept: false, trusted: [] },
        // All clients have the same address here.
        maxConnectionsPerClient: 0,
        routes: [everything(route, name)],
      });
    }
  const { index, revision, settings, virtualAddresses } = real;
  const certificates = listeners.flatMap(({ tls }) => real.certificates.get(tls?.certificates[0] ?? null) ?? []);
  return { index, revision, logTimeMs: real.logNowMs(), settings, virtualAddresses, listeners, pools, certificates };
}

function innerProtocol(protocol: ListenerSpec['protocol'], { upstream }: PoolSpec): InnerProtocol {
  if (protocol === 'udp') return 'udp';
  return protocol === 'tcp' || upstream.protocol === 'http1' ? 'http1' : 'h2c';
}

function firstPool(route: RouteSpec): string | undefined {
  return route.action.type === 'pool' ? route.action.split[0]?.pool : undefined;
}

function everything(route: RouteSpec, pool: string): RouteSpec {
  const match = { host: null, pathPrefix: null, path: null, method: null, headers: [], sni: null };
  return { ...route, match, action: { type: 'pool', split: [{ pool, weight: 1 }] } };
}

function innerPool(pool: PoolSpec, name: string, protocol: InnerProtocol, port: number): PoolSpec {
  const inner = { id: name, host: LOOPBACK, port, weight: 100, state: 'enabled', verdict: 'up' } as const;
  return {
    ...pool,
    name,
    affinity: null,
    upstream: { ...pool.upstream, protocol: protocol === 'h2c' ? 'h2c' : 'http1', tls: null, proxyProtocol: 'none' },
    backends: [0, 1].map((slot) => ({ ...inner, id: `${name}${slot}`, upSinceMs: 0, priority: 0, tags: {}, slot })),
  };
}
