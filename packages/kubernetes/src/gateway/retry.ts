/** Translates the `retry` of a rule into that of the pools of its backends. */
import type { ResourceValues } from '@flotilla/controlplane/provider';
import type { Rule } from './types.ts';

export type PoolRetry = NonNullable<ResourceValues['pool']['retry']>;

const ATTEMPTS_MAX_COUNT = 10;
const STATUSES = [502, 503, 504] as const;
/** The largest retry budget, because a rule that asks for retries names none. */
const BUDGET = { budgetRatio: 1, budgetMinCount: 1_000 };

/** Returns undefined if the defaults of a pool apply. */
export function retryOf({ retry }: Rule): PoolRetry | undefined {
  if (retry === undefined) return undefined;
  const { attempts = 1, codes = [] } = retry;
  if (attempts === 0) return { attempts };
  const statuses = STATUSES.filter((status) => codes.includes(status));
  return { attempts: Math.min(attempts, ATTEMPTS_MAX_COUNT), on: ['connect-failure', 'reset', ...statuses], ...BUDGET };
}

/** Returns the part of a pool's name that differs for different results of `retryOf`. */
export const retryVariant = (retry: PoolRetry | undefined): string =>
  retry === undefined ? '' : ['-retry', retry.attempts, ...(retry.on ?? []).filter(Number.isInteger)].join('-');

/** Describes the parts of a rule's `retry` that a pool cannot express. They restrict nothing, so the rule is served. */
export function retryDifferences({ retry = {} }: Rule): string[] {
  const { attempts = 1, codes = [], backoff } = retry;
  if (attempts === 0) return [];
  const others = codes.filter((code) => !STATUSES.some((status) => status === code));
  return [
    ...(attempts > ATTEMPTS_MAX_COUNT ? [`a request is retried at most ${ATTEMPTS_MAX_COUNT} times`] : []),
    ...(others.length > 0 ? [`the status ${others.join(', ')} is not retried`] : []),
    ...(backoff === undefined ? [] : ['backoff is ignored, so retries begin at once']),
  ];
}
