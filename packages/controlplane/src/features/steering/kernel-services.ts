/**
 * Derives the services of the kernel engine from the replicated state. The result is the same on all nodes, so any node
 * forwards a connection's packets to the same backend, except while a node's health overlay deviates from the verdicts.
 */
import {
  type BackendFacts,
  type Grade,
  failsOpen,
  gradeBackend,
  type KernelBackend,
  type KernelService,
  NO_HEALTH_OVERLAY,
  overlayVerdicts,
  poolFallback,
  type StoredListener,
} from '@flotilla/shared';
import {
  DEFAULT_CONNECTIONS_COUNT,
  isIpv6,
  kernelAddresses,
  kernelObstacle,
  kernelEndpoint,
  kernelPool,
} from '@flotilla/shared/schema';
import type { Withheld } from '../../publish/publisher.ts';
import { backendKey, type PoolRow, type ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, backendIds } from '../configuration/state/index.ts';
import { backendFacts } from '../health/state/index.ts';

type LocalVerdicts = (pool: string, id: string) => ReturnType<ReturnType<typeof overlayVerdicts>> | 'withheld';

export function kernelServices(
  state: ReadonlyState,
  overlay = NO_HEALTH_OVERLAY,
  withheld?: Withheld,
): KernelService[] {
  const verdicts = overlayVerdicts(overlay);
  const here: LocalVerdicts = (pool, id) => (withheld?.get(pool)?.has(id) === true ? 'withheld' : verdicts(pool, id));
  const found: KernelService[] = [];
  for (const [, listener] of state.listeners.entries()) {
    // The default engine is not stored.
    const { engine = 'proxy' } = listener;
    if (engine !== 'proxy') found.push(...servicesOf(state, listener, engine, here));
  }
  return found;
}

/**
 * Returns one service for each IP family that has both virtual addresses and backends. Other traffic is left to the
 * proxy, if it serves the listener.
 */
function servicesOf(
  state: ReadonlyState,
  listener: StoredListener,
  engine: KernelService['engine'],
  here: LocalVerdicts,
): KernelService[] {
  const { name, protocol, port, timeouts, maxConnections, gateway = null } = listener;
  const pool = state.pools.get(kernelPool(listener) ?? '');
  if (pool === undefined || (protocol !== 'tcp' && protocol !== 'udp') || kernelObstacle(listener, pool) !== null)
    return [];
  const backends = kernelBackends(state, pool, listener, here);
  const common = {
    listener: name,
    engine,
    protocol,
    port,
    isRouted: gateway !== null,
    isBySource: isBySource(pool),
    idleMs: protocol === 'tcp' ? timeouts.tunnelMs : timeouts.udpIdleMs,
    // The default limit protects the proxy's memory. In the kernel, it would only let spoofed packets crowd out real
    // clients.
    maxConnections: maxConnections === DEFAULT_CONNECTIONS_COUNT ? 0 : maxConnections,
    maxPerBackend: pool.upstream.maxConnections,
  };
  const config = { listeners: [...state.listeners.entries()].map(([, item]) => item), steering: activeSteering(state) };
  return [false, true].flatMap((isV6) => {
    const addresses = kernelAddresses(config, listener, isV6);
    const own = graded(
      pool,
      backends.filter(({ ip }) => isIpv6(ip) === isV6),
    );
    // The connections of the last backend can be reset only while the listener has rules.
    const isServed = own.length > 0 || (engine === 'kernel' && backends.length === 0);
    return addresses.length === 0 || !isServed ? [] : [{ ...common, isV6, addresses, backends: own }];
  });
}

/**
 * Whether to hash by client address. That is the only key available at layer 4, whatever the pool is configured to hash
 * or pin by.
 */
function isBySource({ algorithm, affinity }: PoolRow): boolean {
  return affinity?.type === 'source-ip' || algorithm === 'rendezvous' || algorithm === 'maglev';
}

function graded(pool: PoolRow, backends: readonly Candidate[]): KernelBackend[] {
  const fallback = poolFallback(backends, failsOpen(pool));
  return backends.map(({ state, verdict, ...item }) => {
    const { takesNew, keepsOpen } = gradeBackend({ state, verdict, weight: item.weight }, fallback);
    return { ...item, takesNew, keepsOpen };
  });
}

type Candidate = Omit<KernelBackend, keyof Grade> & BackendFacts;

function kernelBackends(
  state: ReadonlyState,
  pool: PoolRow,
  listener: StoredListener,
  here: LocalVerdicts,
): Candidate[] {
  return backendIds(state, pool).flatMap((id) => {
    const row = state.backends.get(backendKey(pool.name, id));
    const endpoint = row === undefined ? null : kernelEndpoint(row.config.address, listener);
    if (row === undefined || endpoint === null) return [];
    const local = here(pool.name, id);
    const facts = backendFacts(state, backendKey(pool.name, id), local === 'withheld' ? 'up' : local);
    // A withheld endpoint keeps its connections, but gets no new ones even if its pool fails open.
    const admin = local === 'withheld' && facts.state === 'enabled' ? 'draining' : facts.state;
    const { host: ip, port } = endpoint;
    return { id, ip, port, slot: row.slot, priority: row.config.priority, ...facts, state: admin };
  });
}
