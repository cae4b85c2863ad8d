/**
 * Keeps the checks of other sites away from backends. A plain TCP listener passes each connection on at once, and a
 * server such as MariaDB blocks a host whose connections end without a handshake.
 */
import { commonPortCount } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { SiteReport } from './message.ts';
import type { SitePlan } from './plan.ts';

/** Whether a connection to this port reaches a backend even if the client sends nothing. */
function reachesBackend({ listeners }: ReadonlyState, port: number): boolean {
  for (const [, listener] of listeners.entries())
    if (listener.protocol === 'tcp' && !listener.tls && commonPortCount(listener, { port }) > 0) return true;
  return false;
}

/** Replaces such ports with that of the reports, which is known to be open only on the name servers. */
export function withSafeCheckPorts(report: SiteReport, state: ReadonlyState, plan: SitePlan): SiteReport {
  const isNameServer = (address: string): boolean => plan.servers.some((server) => server.address === address);
  const names = Object.entries(report.names).map(([name, item]) => {
    if (item.checkPort === null || !reachesBackend(state, item.checkPort)) return [name, item] as const;
    return [name, { ...item, checkPort: item.addresses.every(isNameServer) ? plan.port : null }] as const;
  });
  return { ...report, names: Object.fromEntries(names), hasSafeCheckPorts: true };
}
