/** Prometheus metric families for backends: their weight, and their health and load on this node. */
import {
  type BackendLoad,
  type HealthOverlay,
  overlayVerdicts,
  reportedVerdict,
  type RoutingSnapshot,
  type ControlMemory,
} from '@flotilla/shared';
import { type Family, family, type Sample } from './exposition.ts';
import type { Shares } from './shares.ts';

const UP: Readonly<Record<string, number>> = { up: 1, unknown: -1 };

export function backendLoads(
  snapshot: RoutingSnapshot | null,
  memory: ControlMemory,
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
  memory: ControlMemory,
  shares: Shares,
  overlay: HealthOverlay,
): Family[] {
  const localVerdict = overlayVerdicts(overlay);
  const up: Sample[] = [];
  const weights: Sample[] = [];
  for (const { name: pool, backends } of snapshot?.pools ?? []) {
    for (const { id: backend, verdict, weight, state } of backends) {
      up.push([{ pool, backend }, UP[reportedVerdict(localVerdict(pool, backend) ?? verdict)] ?? 0]);
      weights.push([{ pool, backend }, state === 'enabled' ? weight : 0]);
    }
  }
  const loads = backendLoads(snapshot, memory, shares);
  const connections = loads.map(({ pool, backend, open }): Sample => [{ pool, backend }, open]);
  const ratios = loads.flatMap(({ pool, backend, share }): Sample[] =>
    share === null ? [] : [[{ pool, backend }, share]],
  );
  return [
    family('gauge', 'flotilla_backend_up', '1: up, 0: down or ejected, -1: not checked yet.', up),
    family('gauge', 'flotilla_backend_weight', 'Configured weight; 0 if the backend gets no new requests.', weights),
    family('gauge', 'flotilla_backend_connections', 'Open requests and tunnels from this node.', connections),
    family(
      'gauge',
      'flotilla_backend_share_ratio',
      "Share of the pool's requests on this node in the last minute.",
      ratios,
    ),
  ];
}
