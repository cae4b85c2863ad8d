/** Chooses the backend of a UDP client, and decides when its session has to move to another one. */
import type { DataplaneContext } from '../../base/context.ts';
import { isHealthy, routeSplit } from '@flotilla/shared';
import type { Backend, ListenerTable, RouteTable } from '../../routing/table.ts';
import { stillConfigured } from '../../upstream/configured-backends.ts';
import { portMapping } from '../backend-port.ts';
import { AddressSelector } from '../choose-by-address.ts';

export interface UdpClient {
  readonly client: string;
  /** The configured port that the client sends to. */
  readonly port: number;
}

export interface UdpTarget {
  readonly route: RouteTable;
  readonly backend: Backend;
  readonly port: number;
}

export function chooseTarget(
  context: DataplaneContext,
  table: ListenerTable,
  from: UdpClient,
  onNoBackend?: (route: RouteTable, pool: string) => void,
): UdpTarget | 'no-route' | 'no-backend' {
  const route = table.matchSni('');
  const selector = new AddressSelector(context, from.client);
  const pool = selector.poolOf(route);
  if (route === null || pool === null) return 'no-route';
  const backend = selector.start(pool);
  const port = backend === null ? null : portMapping(table.spec, from.port)(backend.port);
  if (backend !== null && port !== null) return { route, backend, port };
  onNoBackend?.(route, pool.spec.name);
  return 'no-backend';
}

/** How well a backend suits a session, which moves only to a fitter one. If there is none, it ends only for `gone`. */
export const FITNESS = { gone: 0, down: 1, draining: 2, good: 3 } as const;

/**
 * Returns the {@link FITNESS} of a session's backend in the current table. A stateful session, such as a call or a
 * tunnel, stays during a drain, as a TCP connection does.
 */
export function fitnessOf(
  context: DataplaneContext,
  table: ListenerTable,
  { backend }: UdpTarget,
  isStateful: boolean,
): number {
  const pool = context.table().pools.get(backend.pool);
  const current = stillConfigured(pool ?? null, backend);
  if (pool === undefined || current === null) return FITNESS.gone;
  const { takesNew, keepsSessions, keepsOpen } = pool.grade(backend);
  if (!keepsOpen && pool.spec.closeWhenDown) return FITNESS.gone;
  // A terminating backend gives up its sticky sessions, but not its open connections.
  const isWorking = keepsSessions || (current.spec.shedsSessions === true && isHealthy(current.spec.verdict));
  if (!isWorking || backend.runtime.locallyDown) return FITNESS.down;
  return isStateful || (takesNew && leadsTo(table.matchSni(''), backend.pool)) ? FITNESS.good : FITNESS.draining;
}

function leadsTo(route: RouteTable | null, name: string): boolean {
  return route !== null && routeSplit(route.spec).some(({ pool, weight }) => pool === name && weight > 0);
}
