/** Tests which time counts against a blocked thread. */
import { expect, test } from 'vitest';
import { HangMeter, ownStatFile, sampleThread } from './hang-meter.ts';

test.each([
  ['spins', true, 100, 900],
  ['gets a tenth of a CPU', true, 10, 90],
  ['sleeps', false, 0, 1_000],
])('counts only the own time of a thread that %s', (_name, isRunnable, usedMs, expectedMs) => {
  const meter = new HangMeter();
  const totals = Array.from({ length: 10 }, (_, at) => meter.add(100, { isRunnable, cpuMs: 5_000 + at * usedMs }));
  expect(totals.at(-1)).toBe(expectedMs);
});

test('counts all time of a thread that cannot be sampled', () => {
  expect(new HangMeter().add(100, sampleThread('/nonexistent'))).toBe(100);
});

test('reads the state and the CPU time of a real thread', (context) => {
  context.skip(process.platform !== 'linux', 'needs Linux');
  const usedMs = (): number => {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1_000;
  };
  const [beforeMs, sample, afterMs] = [usedMs(), sampleThread(ownStatFile()), usedMs()];
  expect(sample?.isRunnable).toBe(true);
  // User and system time are each rounded down to a clock tick.
  expect(sample?.cpuMs).toBeGreaterThan(beforeMs - 21);
  expect(sample?.cpuMs).toBeLessThan(afterMs + 1);
});
