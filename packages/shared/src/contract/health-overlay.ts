/** The backends for which one node deviates from the cluster's verdicts. */
import type { BackendDelta, RoutedVerdict } from './snapshot.ts';

type BackendKey = Pick<BackendDelta, 'pool' | 'id'>;

export interface HealthOverlay {
  /**
   * The backends that the node does not use. Ejected and busy ones keep their open connections. `joining` is the verdict
   * on a Unix socket that is up on another node, but still awaits the check of this one.
   */
  readonly down: readonly (BackendKey & {
    readonly isEjected?: true;
    readonly isBusy?: true;
    readonly joining?: 'starting' | 'resuming' | 'unproven';
  })[];
  /** The backends that it uses although they are down or ejected. */
  readonly up?: readonly BackendKey[];
}

export const NO_HEALTH_OVERLAY: HealthOverlay = { down: [] };

/** Returns a function that gives the node's own verdict on a backend, or undefined if the cluster's applies. */
export function overlayVerdicts({
  down,
  up = [],
}: HealthOverlay): (pool: string, id: string) => RoutedVerdict | undefined {
  const verdicts = new Map<string, RoutedVerdict>();
  for (const { pool, id, isEjected, isBusy, joining } of down)
    verdicts.set(`${pool}/${id}`, joining ?? (isEjected ? 'ejected' : isBusy ? 'busy' : 'down'));
  for (const { pool, id } of up) verdicts.set(`${pool}/${id}`, 'up');
  return (pool, id) => verdicts.get(`${pool}/${id}`);
}
