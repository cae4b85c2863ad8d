/**
 * Tests that replicas which reach the same log index in different ways explain every request identically, after any
 * history of configurations, weights, observations, drains and pins.
 */
import { ClusterStateMachine, compileRouting, readSession, type ReadonlyState } from '@flotilla/controlplane/state';
import { step, TEST_PINS_MAX_COUNT, TestLog, SETUP_COMMANDS } from '@flotilla/controlplane/testing';
import { explain } from '@flotilla/dataplane/table';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { seeds } from '@flotilla/shared/testing';

const EMPTY_CONF = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
const HASHING = ['rendezvous', 'maglev', 'round-robin'] as const;

const request = fc.record({
  listener: fc.constantFrom('l1', 'l2'),
  method: fc.constantFrom('GET', 'POST'),
  host: fc.constantFrom('', 'example.com', 'a.example.com:8080'),
  path: fc.constantFrom('/', '/api/x?user=1', '/other'),
  // These match the pin keys that the generated commands use.
  clientIp: fc.nat(30).map((n) => `client-${n}`),
  headers: fc.array(
    fc.record({ name: fc.constantFrom('x-user', 'cookie'), value: fc.nat(30).map((n) => `client-${n}`) }),
    { maxLength: 2 },
  ),
});

/** Explains a request as the API does. */
function explanationOf(state: ReadonlyState, query: Parameters<typeof explain>[1]): string {
  const pinOf = (pool: string, key: string) => readSession(state, pool, key)?.backend ?? null;
  return JSON.stringify(explain(compileRouting(state), { ...query, pinOf }));
}

function replayed(log: TestLog, sizes: readonly number[]): ClusterStateMachine {
  const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  for (let at = 0, turn = 0; at < log.entries.length; turn++) {
    const count = sizes[turn % sizes.length] ?? 1;
    machine.apply(log.entries.slice(at, at + count));
    at += count;
  }
  return machine;
}

/** Builds a replica from a snapshot at position `at` and the rest of the log. */
async function joined(log: TestLog, at: number): Promise<ClusterStateMachine> {
  const half = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  half.apply(log.entries.slice(0, at));
  const { sizeBytes, digest, chunks } = half.capture();
  const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  await machine.restore({ index: half.state.meta.index, term: 1, conf: EMPTY_CONF, digest, sizeBytes }, chunks);
  machine.apply(log.entries.slice(at));
  return machine;
}

it('explains any request identically on all replicas at the same index', async () => {
  let decided = 0;
  let pinned = 0;
  const property = fc.asyncProperty(
    fc.array(step, { maxLength: 50, size: 'max' }),
    fc.array(request, { minLength: 10, maxLength: 20 }),
    fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 4 }),
    fc.record({ at: fc.nat(), algorithm: fc.constantFrom(...HASHING) }),
    async (steps, requests, sizes, { at, algorithm }) => {
      const log = new TestLog();
      for (const command of SETUP_COMMANDS) log.run(command);
      log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { algorithm } });
      for (const { command, waitMs } of steps) {
        log.pass(waitMs);
        log.run(command);
      }
      const replicas = [replayed(log, [1]), replayed(log, sizes), await joined(log, 1 + (at % log.entries.length))];
      for (const query of requests) {
        const explanations = replicas.map((machine) => explanationOf(machine.state, query));
        expect(new Set(explanations).size, explanations.join('\n')).toBe(1);
        if (/"choice":"/.test(explanations[0] ?? '')) decided++;
        if (/"pin":"/.test(explanations[0] ?? '')) pinned++;
      }
    },
  );
  // The kept seed reaches every case that is required below.
  for (const seed of seeds({ few: 1, many: 10, kept: [42] })) await fc.assert(property, { seed, numRuns: 120 });
  // Make sure that the test compared real routing decisions, not only rejections.
  expect(decided).toBeGreaterThan(100);
  expect(pinned).toBeGreaterThan(0);
});
