/** The backends for which one node deviates from the cluster's verdicts. */
import type { BackendDelta, Verdict } from './snapshot.ts';

type BackendKey = Pick<BackendDelta, 'pool' | 'id'>;

export interface HealthOverlay {
  /** The backends that the node does not use. Ejected ones keep their open connections. */
  readonly down: readonly (BackendKey & { readonly isEjected?: true })[];
  /** The backends that it uses although they are down or ejected. Versions up to 0.4.0 neither send nor read this. */
  readonly up?: readonly BackendKey[];
}

export const NO_HEALTH_OVERLAY: HealthOverlay = { down: [] };

/** Returns a function that gives the node's own verdict on a backend, or undefined if the cluster's applies. */
export function overlayVerdicts({ down, up = [] }: HealthOverlay): (pool: string, id: string) => Verdict | undefined {
  const verdicts = new Map<string, Verdict>();
  for (const { pool, id, isEjected } of down) verdicts.set(`${pool}/${id}`, isEjected ? 'ejected' : 'down');
  for (const { pool, id } of up) verdicts.set(`${pool}/${id}`, 'up');
  return (pool, id) => verdicts.get(`${pool}/${id}`);
}
