/** Tests how a wait ends, which errors it outlasts, and what progress it reports. */
import { expect, it } from 'vitest';
import { ApiError, isTransient, UnknownOutcomeError, UnreachableError } from './client/index.ts';
import { Deadline, NotYet, poll, waitFor } from './wait.ts';

/** A test that waits this long times out. */
const HOUR_MS = 3_600_000;
const OUTAGE = new UnreachableError(['n1: connection refused']);

/** Returns an attempt that has these results in turn, and throws those that are errors. */
function attemptWith(...results: (string | NotYet | Error)[]): () => string | NotYet {
  return () => {
    const result = results.shift() ?? new Error('too many attempts');
    if (result instanceof Error) throw result;
    return result;
  };
}

it('waits through selected errors, and reports each change of the reason once', async () => {
  const [a, b] = [new NotYet('a'), new NotYet('b')];
  const shown: string[] = [];
  const attempt = attemptWith(a, a, OUTAGE, OUTAGE, a, b, 'done');
  const onProgress = ({ reason }: NotYet): void => void shown.push(reason);
  expect(await waitFor(attempt, { everyMs: 1, retries: isTransient, onProgress })).toBe('done');
  expect(shown).toEqual(['a', OUTAGE.message, 'a', 'b']);
});

it('limits the reports of a reason that keeps changing', async () => {
  const shown: string[] = [];
  const onProgress = ({ reason }: NotYet): void => void shown.push(reason);
  await waitFor(attemptWith(new NotYet('2'), new NotYet('1'), 'done'), {
    everyMs: 1,
    onProgress,
    progressEveryMs: HOUR_MS,
  });
  expect(shown).toEqual(['2']);
});

it('ends a wait at the first error that it does not retry', async () => {
  const refusal = new ApiError(403, '{}');
  await expect(waitFor(attemptWith(OUTAGE, refusal, 'done'), { everyMs: 1, retries: isTransient })).rejects.toBe(
    refusal,
  );
  await expect(waitFor(attemptWith(OUTAGE, 'done'), { everyMs: 1 })).rejects.toBe(OUTAGE);
});

it('makes exactly one attempt after its deadline, and then times out with the last reason or error', async () => {
  const late = { everyMs: HOUR_MS, deadline: new Deadline(0), retries: isTransient };
  expect(await waitFor(attemptWith('done'), late)).toBe('done');
  await expect(waitFor(attemptWith(OUTAGE), late)).rejects.toBe(OUTAGE);
  await expect(waitFor(attemptWith(new NotYet('busy')), late)).rejects.toThrow('timed out: busy');
  expect(await waitFor(attemptWith(new NotYet('busy')), { ...late, onTimeout: ({ reason }) => reason })).toBe('busy');
});

it('polls until the condition holds, or returns the last value once a shared deadline has passed', async () => {
  const deadline = new Deadline(HOUR_MS);
  let count = 0;
  const read = (): number => {
    if (++count === 5) deadline.restart(0);
    return count;
  };
  const countTo = (goal: number) => poll(read, { until: (value) => value === goal, everyMs: 1, deadline });
  expect([await countTo(3), await countTo(9), await countTo(9)]).toEqual([3, 5, 6]);
});

it('ends a pause when its signal is aborted, and makes another attempt', async () => {
  const stop = new AbortController();
  const onProgress = (): void => void setImmediate(() => stop.abort());
  const attempt = attemptWith(new NotYet(), 'stopped');
  expect(await waitFor(attempt, { everyMs: HOUR_MS, signal: stop.signal, onProgress })).toBe('stopped');
});

it('counts only the errors of unavailable nodes and gateways as transient', () => {
  const statuses = [400, 401, 403, 404, 409, 500, 502, 503, 504];
  expect(statuses.filter((status) => isTransient(new ApiError(status, '{}')))).toEqual([502, 503, 504]);
  expect([OUTAGE, new UnknownOutcomeError('reset'), new TypeError('bug')].map(isTransient)).toEqual([
    true,
    true,
    false,
  ]);
});
