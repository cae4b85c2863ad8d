/** The classes of responses, what "hangs" and "fails" mean, and the counts of one group. */
import { type OutcomeName, OUTCOMES } from '../outcomes.ts';

/** A request hangs if its response has not begun after this time, or if it ends with the outcome `client-gave-up`. */
export const HANG_MS = 3_000;

export const RESPONSE_CLASSES = [
  'success',
  'redirect',
  'moved',
  'denied',
  'missing',
  'refused',
  'error',
  'hang',
] as const;
export type ResponseClass = (typeof RESPONSE_CLASSES)[number];

/**
 * What can be counted. Besides the classes, there are:
 * - `unanswered`: a request that has hung, and whose client has left without a response.
 * - `borrowed`: a static file that the backend lacks, and that a backend of another release has supplied.
 */
export type ResponseResult = ResponseClass | 'unanswered' | 'borrowed';

export interface CountedResponse {
  /** `listener/route ID`. */
  readonly route: string;
  readonly pool: string;
  /** '' if the request got no backend. */
  readonly backend: string;
  /** The narrowest group. */
  readonly group: string;
  /** Its address, or its network in IPv6. */
  readonly client: string;
  readonly result: ResponseResult;
  /** Null while the request is open. */
  readonly outcome: OutcomeName | null;
  /** What has kept the result from the client: another attempt, or a stored response. */
  readonly hiddenBy: 'retry' | 'cache' | null;
  /** True if the request has been counted before: as a `hang`, or while its long response was still open. */
  readonly isSequel: boolean;
  /** How many requests this one stands for. It is 1 unless its route is busy. */
  readonly weight: number;
}

const COUNT_NAMES = ['total', 'squares', ...RESPONSE_CLASSES, 'unanswered', 'borrowed'] as const;

/**
 * Estimated numbers of requests. `total` has each request once, but one that hangs also counts in the class of its late
 * response. `squares` is the sum of the squared weights, from which `evidenceOf` computes the size of the sample.
 */
export type ResponseCounts = Record<(typeof COUNT_NAMES)[number], number>;

export const noResponses = (): ResponseCounts => ({
  total: 0,
  squares: 0,
  success: 0,
  redirect: 0,
  moved: 0,
  denied: 0,
  missing: 0,
  refused: 0,
  error: 0,
  hang: 0,
  unanswered: 0,
  borrowed: 0,
});

/** Adds to `sum`, and returns it. A loop over the names would be several times slower. */
export function addResponses(sum: ResponseCounts, added: Readonly<Partial<ResponseCounts>>): ResponseCounts {
  sum.total += added.total ?? 0;
  sum.squares += added.squares ?? 0;
  sum.success += added.success ?? 0;
  sum.redirect += added.redirect ?? 0;
  sum.moved += added.moved ?? 0;
  sum.denied += added.denied ?? 0;
  sum.missing += added.missing ?? 0;
  sum.refused += added.refused ?? 0;
  sum.error += added.error ?? 0;
  sum.hang += added.hang ?? 0;
  sum.unanswered += added.unanswered ?? 0;
  sum.borrowed += added.borrowed ?? 0;
  return sum;
}

/** A request fails if it is an error, or if it hangs and never gets a response. */
export const failuresIn = ({ error, unanswered }: Readonly<ResponseCounts>): number => error + unanswered;

/**
 * Scales the counts down to whole numbers that a statistical test may treat as observations (Kish's effective sample
 * size). The shares stay the same, and no count exceeds the total. Counts that were not sampled keep their values.
 */
export function evidenceOf(counts: Readonly<ResponseCounts>): ResponseCounts {
  const scale = counts.squares === 0 ? 0 : counts.total / counts.squares;
  const scaled = noResponses();
  for (const name of COUNT_NAMES) scaled[name] = Math.round(Math.min(counts[name], counts.total) * scale);
  return { ...scaled, squares: scaled.total };
}

export function classOfStatus(status: number): ResponseClass {
  if (status >= 500) return 'error';
  if (status === 401 || status === 403) return 'denied';
  if (status === 404 || status === 410) return 'missing';
  if (status >= 400) return 'refused';
  if (status === 301 || status === 308) return 'moved';
  return status >= 300 && status !== 304 ? 'redirect' : 'success';
}

/**
 * Returns the class that an outcome implies without a status, or null if it shows nothing about the pool, as when a client
 * leaves at once. Nodes of 0.9.0 report only outcomes, in which all 4xx are `refused` and all 3xx are `redirect`.
 */
export function classOfOutcome(outcome: OutcomeName): ResponseClass | null {
  const { fault, phase, isFailure } = OUTCOMES[outcome];
  if (outcome === 'client-gave-up') return 'hang';
  // A request that is also sent to another backend has not failed. If it waits long enough, it hangs.
  if (outcome === 'upstream-stalled') return null;
  if (isFailure) return fault === 'backend' || phase === 'queue' ? 'error' : null;
  if (phase !== 'done') return null;
  return fault === 'client' ? 'refused' : outcome === 'redirect' ? 'redirect' : 'success';
}
