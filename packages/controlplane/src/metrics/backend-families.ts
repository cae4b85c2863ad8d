/** Prometheus metric families for backends: their weight, and their health and load on this node. */
import {
  type BackendLoad,
  type HealthOverlay,
  overlayVerdicts,
  reportedVerdict,
  type RoutingSnapshot,
  type SharedMemory,
} from '@flotilla/shared';
import { type Family, sample } from './exposition.ts';
import type { Shares } from './shares.ts';

const HELP = {
  flotilla_backend_up: '1: up, 0: down or ejected, -1: not checked yet.',
  flotilla_backend_weight: 'Configured weight; 0 if the backend gets no new requests.',
  flotilla_backend_connections: 'Open requests and tunnels from this node.',
  flotilla_backend_share_ratio: "Share of the pool's requests on this node in the last minute.",
} as const;

type Name = keyof typeof HELP;
const UP: Readonly<Record<string, number>> = { up: 1, unknown: -1 };

export function backendLoads(
  snapshot: RoutingSnapshot | null,
  memory: SharedMemory,
  shares: Shares,
): readonly BackendLoad[] {
  const inFlight = new Int32Array(memory.inFlight);
  return (snapshot?.pools ?? []).flatMap(({ name: pool, backends }) => {
    const ratios = shares.of(pool);
    return backends.map(({ id: backend, slot }) => {
      const ratio = ratios.get(backend);
      const share = ratio === undefined ? null : Math.round(ratio * 1e6) / 1e6;
      return { pool, backend, share, open: slot < inFlight.length ? Atomics.load(inFlight, slot) : 0 };
    });
  });
}

export function backendFamilies(
  snapshot: RoutingSnapshot | null,
  memory: SharedMemory,
  shares: Shares,
  overlay: HealthOverlay,
): Family[] {
  const localVerdict = overlayVerdicts(overlay);
  const lines: Record<Name, string[]> = {
    flotilla_backend_up: [],
    flotilla_backend_weight: [],
    flotilla_backend_connections: [],
    flotilla_backend_share_ratio: [],
  };
  const add = (name: Name, pool: string, backend: string, value: number): void =>
    void lines[name].push(sample(name, { pool, backend }, value));
  for (const { name: pool, backends } of snapshot?.pools ?? []) {
    for (const { id, verdict, weight, state } of backends) {
      add('flotilla_backend_up', pool, id, UP[reportedVerdict(localVerdict(pool, id) ?? verdict)] ?? 0);
      add('flotilla_backend_weight', pool, id, state === 'enabled' ? weight : 0);
    }
  }
  for (const { pool, backend, share, open } of backendLoads(snapshot, memory, shares)) {
    add('flotilla_backend_connections', pool, backend, open);
    if (share !== null) add('flotilla_backend_share_ratio', pool, backend, share);
  }
  return (Object.keys(HELP) as Name[]).map((name) => ({ name, type: 'gauge', help: HELP[name], lines: lines[name] }));
}
