/** Tests which errors of background work count as bugs, and that a recurring one cannot flood the log. */
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { FlotillaError } from '../errors.ts';
import { bugCount, logFailure } from './failures.ts';
import { createLineLogger } from './log.ts';

function report(errors: readonly unknown[]): { lines: string[]; count: number } {
  const lines: string[] = [];
  const log = createLineLogger({ node: 'n1', thread: 'control' }, (line) => lines.push(line));
  const before = bugCount();
  for (const error of errors) logFailure(log, error, 'cannot renew');
  return { lines, count: bugCount() - before };
}

it('does not report errors of the quorum, the network, the disk or a shutdown as bugs', async () => {
  const signal = AbortSignal.abort();
  const failing = [readFile(import.meta.dirname), sleep(1, null, { signal }), Promise.try(() => JSON.parse('<'))];
  const errors = await Promise.all(failing.map((work) => work.catch((error: unknown) => error)));
  errors.push(signal.reason, new FlotillaError('NO_QUORUM', 'no quorum'), new Error('socket hang up'));
  expect(report(errors)).toEqual({ lines: [], count: 0 });
});

it('counts every occurrence of a bug, and logs the first one as an error with its stack', () => {
  const { lines, count } = report([new TypeError('a'), new TypeError('a'), new RangeError('b'), undefined]);
  expect([lines.length, count]).toEqual([3, 4]);
  expect(JSON.parse(lines[0]!)).toMatchObject({ level: 'error', err: { stack: expect.stringContaining('.test.ts') } });
});

it('limits the lines about a bug whose message keeps changing', () => {
  const { lines, count } = report(Array.from({ length: 100 }, (_, at) => new RangeError(`index ${at}`)));
  expect([lines.length, count]).toEqual([20, 100]);
});
