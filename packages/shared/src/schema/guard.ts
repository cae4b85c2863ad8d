/** Schema of a guard, which watches a change of the configuration and undoes it if it does harm. */
import Type from 'typebox';
import { closed, type CompleteStatic, oneOf, sparse } from './language/build.ts';

export const WATCH_MIN_MS = 1_000;
export const WATCH_MAX_MS = 3_600_000;
const CONFIRM_MAX_MS = 86_400_000;

export const HARM_KINDS = [
  'errors',
  'stalled',
  'no-route',
  'connections',
  'port',
  'pool',
  'address',
  'latency',
  '4xx',
] as const;

/** Why a watch that found no harm does not call a change healthy. */
export const GUARD_DOUBTS = ['unseen', 'failing'] as const;

export const GUARD_FIELDS = {
  watchMs: Type.Integer({
    minimum: WATCH_MIN_MS,
    maximum: WATCH_MAX_MS,
    description: 'How long the cluster watches a change. It undoes the change if that does harm.',
  }),
  confirmWithinMs: Type.Integer({
    minimum: 1_000,
    maximum: CONFIRM_MAX_MS,
    description: 'The cluster undoes the change unless it is confirmed within this time.',
  }),
  // Latencies are counted in buckets with these bounds.
  maxLatencyMs: oneOf(
    [1, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000] as number[],
    'It also counts as harm if more responses than before take longer than this.',
  ),
  max4xxPercent: Type.Number({
    minimum: 0,
    maximum: 99,
    description: 'It also counts as harm if the share of 4xx responses rises above this.',
  }),
};

const limits = {
  maxLatencyMs: sparse(6, GUARD_FIELDS.maxLatencyMs),
  max4xxPercent: sparse(6, GUARD_FIELDS.max4xxPercent),
};

export const DefaultGuardSchema = closed(
  { watchMs: GUARD_FIELDS.watchMs, ...limits },
  'Guards every change that has no guard of its own, except for rollbacks, weights and drains.',
);

export const GuardSchema = closed({
  watchMs: sparse(6, GUARD_FIELDS.watchMs),
  confirmWithinMs: sparse(6, GUARD_FIELDS.confirmWithinMs),
  ...limits,
  isDefault: sparse(7, Type.Boolean({ description: 'The author did not ask for this guard.' })),
});

export type GuardSettings = CompleteStatic<typeof GuardSchema>;
