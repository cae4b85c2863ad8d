/** Stores the next verdict of a backend, and announces a change. */
import { isSocketAddress } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { observersOf } from './observer-sets.ts';
import { isTimed, nextVerdict, tally } from './verdict-rule.ts';

/** Re-evaluates the verdict of one backend. */
export function reviewBackend(context: Context, key: string): void {
  const { state, index, timeMs, changes } = context;
  const backend = state.backends.get(key);
  const previous = state.verdicts.get(key);
  const pool = backend === undefined ? undefined : state.pools.get(backend.pool);
  if (backend === undefined || previous === undefined || pool === undefined) return;
  const votes = tally(state.observations.get(key) ?? [], observersOf(state, key));
  // The verdict on a Unix socket routes no traffic. It only reports whether the socket is up on any node.
  const policy = isSocketAddress(backend.config.address)
    ? ({ protocol: pool.health.protocol, observers: 'all', isLocal: true } as const)
    : pool.health;
  const next = nextVerdict(previous, policy, votes, timeMs);
  if (next === previous) return;
  state.verdicts.set(key, next);
  if (isTimed(next)) state.derived.timed.add(key);
  else state.derived.timed.delete(key);
  if (next.failure !== previous.failure) changes.backend(key, backend.pool, backend.config.id);
  if (next.verdict !== previous.verdict) {
    const { reason, verdict: to } = next;
    const { pool: poolName, config } = backend;
    changes.verdict(key, { pool: poolName, id: config.id, from: previous.verdict, to, reason });
    // A new backend coming up is not worth an event.
    if (previous.verdict !== 'unknown' || to !== 'up')
      changes.events.push({
        index,
        timeMs,
        kind: 'backend',
        target: `${poolName}/${config.id}`,
        summary: `${to}: ${reason}`,
      });
  }
}
