/** Reports the backends that this node avoids, and the pools in which it limits backends. */
import type { AffectedBackend, AvoidReason } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';

/** A server that has just been deployed is often slow until its caches are filled. */
const WARM_UP_MS = 60_000;

const REASONS: Readonly<Record<AvoidReason, string>> = {
  errors: 'it has more errors than its peers',
  slow: 'it is slower than its peers',
};

export function overloadFindings(state: ReadonlyState, affected: readonly AffectedBackend[]): Finding[] {
  const isWarmingUp = (key: string): boolean =>
    state.verdicts.get(key)?.returnIndex !== undefined &&
    state.meta.logTimeMs - (state.backends.get(key)?.enabledSinceMs ?? 0) < WARM_UP_MS;
  return affected.flatMap(({ pool, backend, avoided, limit }): Finding[] => {
    const subject = backendKey(pool, backend);
    if (avoided !== 'errors' && isWarmingUp(subject))
      return [{ code: 'backend-starting', subject, summary: `Backend ${subject} is warming up`, next: 'flotilla top' }];
    const found: Finding[] = [];
    if (avoided !== null) {
      const next = avoided === 'errors' ? `flotilla failures --pool ${pool} --backend ${backend}` : 'flotilla top';
      found.push({
        code: 'backend-avoided',
        subject,
        summary: `Backend ${subject} is avoided: ${REASONS[avoided]}`,
        next,
      });
    }
    if (limit !== null)
      found.push({ code: 'pool-overloaded', subject: pool, summary: `Backends of pool ${pool} have no free worker` });
    return found;
  });
}
