/**
 * What the replicated state means for listeners that the kernel serves. The same on all nodes, so that each passes any packet of a
 * connection to the same backend.
 */
import type { KernelBackend, KernelService, StoredListener } from '@flotilla/shared';
import {
  DEFAULT_CONNECTIONS_COUNT,
  isIpv6,
  kernelAddresses,
  kernelObstacle,
  kernelEndpoint,
  kernelPool,
} from '@flotilla/shared/schema';
import { backendIds, backendKey, type PoolRow, type ReadonlyState, steeringOf } from '../../state-machine/index.ts';

export function kernelServices(state: ReadonlyState): KernelService[] {
  const found: KernelService[] = [];
  for (const [, listener] of state.listeners.entries()) {
    // Absent where it is the default.
    const { engine = 'proxy' } = listener;
    if (engine !== 'proxy') found.push(...servicesOf(state, listener, engine));
  }
  return found;
}

/** One for each family that has virtual addresses and backends: what is left is the proxy's, if anybody's. */
function servicesOf(state: ReadonlyState, listener: StoredListener, engine: KernelService['engine']): KernelService[] {
  const { name, protocol, port, timeouts, maxConnections, gateway = null } = listener;
  const pool = state.pools.get(kernelPool(listener) ?? '');
  if (pool === undefined || (protocol !== 'tcp' && protocol !== 'udp') || kernelObstacle(listener, pool) !== null)
    return [];
  const backends = kernelBackends(state, pool, listener);
  const common = {
    listener: name,
    engine,
    protocol,
    port,
    isRouted: gateway !== null,
    isBySource: isBySource(pool),
    idleMs: protocol === 'tcp' ? timeouts.tunnelMs : timeouts.udpIdleMs,
    // The default protects the memory of the proxy. Here it would only let forged packets take the room of clients.
    maxConnections: maxConnections === DEFAULT_CONNECTIONS_COUNT ? 0 : maxConnections,
    maxPerBackend: pool.upstream.maxConnections,
  };
  const config = { listeners: [...state.listeners.entries()].map(([, one]) => one), steering: steeringOf(state) };
  return [false, true].flatMap((isV6) => {
    const addresses = kernelAddresses(config, listener, isV6);
    const own = failingOpen(
      pool,
      backends.filter(({ ip }) => isIpv6(ip) === isV6),
    );
    return addresses.length === 0 || own.length === 0 ? [] : [{ ...common, isV6, addresses, backends: own }];
  });
}

/** Of a stream nothing is known but the client's address, whatever else the pool hashes or pins by. */
function isBySource({ algorithm, affinity }: PoolRow): boolean {
  return affinity?.type === 'source-ip' || algorithm === 'rendezvous' || algorithm === 'maglev';
}

/** Where all are down, those that are in service are tried anyway. */
function failingOpen({ failOpen }: PoolRow, backends: readonly Candidate[]): KernelBackend[] {
  const isOpen = failOpen && !backends.some(({ takesNew }) => takesNew);
  return backends.map(({ isEnabled, ...one }) =>
    isOpen && isEnabled ? { ...one, takesNew: true, keepsOpen: true } : one,
  );
}

interface Candidate extends KernelBackend {
  readonly isEnabled: boolean;
}

function kernelBackends(state: ReadonlyState, pool: PoolRow, listener: StoredListener): Candidate[] {
  return backendIds(state, pool).flatMap((id) => {
    const row = state.backends.get(backendKey(pool.name, id));
    const place = row === undefined ? null : kernelEndpoint(row.config.address, listener);
    if (row === undefined || place === null) return [];
    const { weight, priority, state: admin } = row.config;
    const verdict = state.verdicts.get(backendKey(pool.name, id))?.verdict ?? 'unknown';
    const isEnabled = admin === 'enabled' && weight > 0;
    const takesNew = isEnabled && (verdict === 'up' || verdict === 'unknown');
    return [
      {
        id,
        ip: place.host,
        port: place.port,
        slot: row.slot,
        weight,
        priority,
        takesNew,
        keepsOpen: verdict !== 'down' && admin !== 'maintenance',
        isEnabled,
      },
    ];
  });
}
