/** The `rate-limit` filter. It decides from the node's shared memory, which the control thread keeps up to date. */
import {
  type BucketKey,
  type FilterConfigOf,
  type FilterRequest,
  type RateDecision,
  rateLimitId,
  sharedClockMs,
} from '@flotilla/shared';
import type { BuiltInFilter } from '../../filter/built-in.ts';
import { BucketKeys } from './keys.ts';

interface State {
  decision: RateDecision;
}

export const rateLimit: BuiltInFilter<'rate-limit', State> = (config, services, context) => {
  const keys = new BucketKeys(config, services);
  const burst = config.burst ?? config.requests;
  const name = `"${config.name ?? 'default'}"`;
  const policy = `${name};${policyParameters(config)}`;
  const status = ({ remaining, resetMs }: RateDecision): string => `${name};r=${remaining};t=${seconds(resetMs)}`;
  const reportsAdmitted = config.mode === 'enforce' && config.headers === 'all';
  const counter = context.limitCounters.hold(rateLimitId(services.listener, services.route, config));
  // This is a function of its own, because a closure in `onRequest` would allocate for admitted requests too.
  function countExceeded(request: FilterRequest, key: BucketKey): void {
    services.count('exceeded');
    context.limitCounters.exceeded(counter, key.high, () => keys.describe(request));
  }
  return {
    onRequest(request, state) {
      const key = keys.of(request, context.affinityKey());
      const decision = context.quotas().rates.take(key, burst, sharedClockMs(context.nowMs()));
      if (decision.isAdmitted) {
        counter.admitted++;
        if (reportsAdmitted) state.decision = decision;
        return undefined;
      }
      countExceeded(request, key);
      if (config.mode === 'count') return undefined;
      state.decision = decision;
      return { status: 429, reason: 'rate-limited', headers: [['Retry-After', String(seconds(decision.resetMs))]] };
    },
    onResponse(_request, { headers }, { decision }) {
      if (decision === undefined) return;
      // Both fields are lists, so the limits of other filters and of the backend remain.
      headers.append('RateLimit-Policy', policy);
      headers.append('RateLimit', status(decision));
    },
    close() {
      counter.isHeld = false;
    },
  };
};

/** Converts to whole seconds, at least 1, because `Retry-After: 0` makes a client retry at once. */
function seconds(ms: number): number {
  return Math.max(1, Math.ceil(ms / 1_000));
}

/** The window must be whole seconds, so the quota is scaled to match. */
function policyParameters({ requests, perMs }: FilterConfigOf<'rate-limit'>): string {
  const window = seconds(perMs);
  return `q=${Math.floor((requests * window * 1_000) / perMs)};w=${window}`;
}
