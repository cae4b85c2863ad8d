/** The metrics of pools that discover their backends through DNS. */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { type Family, sample } from '../../metrics/exposition.ts';
import { discoveryFaults } from './views.ts';

export function discoveryFamilies(host: ClusterHost | undefined): Family[] {
  const rows = [...(host?.state.discoveries.entries() ?? [])];
  const faults = host === undefined ? [] : [...discoveryFaults(host)];
  return [
    {
      name: 'flotilla_discovered_backends',
      type: 'gauge',
      help: 'Backends discovered by DNS.',
      lines: rows.map(([pool, { backends }]) => sample('flotilla_discovered_backends', { pool }, backends.length)),
    },
    {
      name: 'flotilla_discovery_fault',
      type: 'gauge',
      help: '1 if the backends discovered by DNS may be out of date or incomplete.',
      lines: faults.map(([pool, fault]) => sample('flotilla_discovery_fault', { pool }, fault === '' ? 0 : 1)),
    },
  ];
}
