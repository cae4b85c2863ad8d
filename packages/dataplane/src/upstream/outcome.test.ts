/** Tests that failures are recorded in one place, and when they stop counting against a backend. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { BackendSpec } from '@flotilla/shared';
import { InProcessProxy } from '../testing/in-process-proxy.ts';
import { backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { recordOutcome } from './outcome.ts';

const outlier = { consecutiveErrors: 2, baseEjectionMs: 1, maxEjectedRatio: 1 };
const snapshotOf = (spec: Partial<BackendSpec>) =>
  routingSnapshot({ pools: [poolSpec('app', { outlier, backends: [backendSpec('b1', spec)] })] });

/** Returns the number of outlier reports. */
function failTwice(proxy: InProcessProxy, backend = proxy.backend('app', 'b1')): number {
  let count = 0;
  const context = { nowMs: () => 1, table: () => proxy.table, reportOutlier: () => count++ };
  for (const outcome of ['upstream-connect-failure', 'server-error'] as const) recordOutcome(context, backend, outcome);
  return count;
}

describe.each(['delta', 'snapshot'])('with a %s', (kind) => {
  test.each([
    ['forgets', 'maintenance', 'enabled'],
    ['forgets', 'draining', 'enabled'],
    ['keeps', 'enabled', 'enabled'],
    ['keeps', 'maintenance', 'draining'],
  ] as const)('%s the failures of a backend that goes from %s to %s', (effect, before, state) => {
    const proxy = new InProcessProxy(snapshotOf({ state: before }));
    failTwice(proxy);
    if (kind === 'snapshot') proxy.replace(snapshotOf({ state }));
    else proxy.table.pools.get('app')!.update({ pool: 'app', ...backendSpec('b1', { state }) });
    const { suspectUntilMs, record, consecutiveErrors } = proxy.backend('app', 'b1').runtime;
    const isKept = effect === 'keeps';
    expect([suspectUntilMs > 0, record.hasPenalty, consecutiveErrors > 0]).toEqual([isKept, isKept, isKept]);
  });
});

test('does not report a backend as an outlier for late failures of its previous address', () => {
  const proxy = new InProcessProxy(snapshotOf({ port: 1 }));
  const previous = proxy.backend('app', 'b1');
  proxy.replace(snapshotOf({ port: 2 }));
  expect([failTwice(proxy, previous), failTwice(proxy)]).toEqual([0, 1]);
});

test('only recordOutcome writes suspicion, penalties and error counts', () => {
  const write =
    /runtime\.(?:suspectUntilMs = |consecutiveErrors(?: = |\+\+)|count(?:Error|Success))|record\.(?:failed|responded)/;
  const cwd = join(import.meta.dirname, '..');
  const sources = globSync('**/*.ts', { cwd }).filter((path) => !path.endsWith('.test.ts'));
  expect(sources.filter((path) => write.test(readFileSync(join(cwd, path), 'utf8')))).toEqual(['upstream/outcome.ts']);
});
