/** Tests which draining endpoints give up their sticky sessions, in the routing snapshot and in the pin table. */
import { LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { compileRouting } from '../../../state-machine/index.ts';
import { pinsPut } from '../../../state-machine/testing/arbitrary.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { REPLACED } from './commands.ts';

const [OLD, NEW] = ['10-1-0-1-80', '10-1-0-2-80'];

interface Report {
  readonly node?: string;
  readonly fingerprint?: string;
}

/** Starts with two ready endpoints, and a session on the first. */
function start({ strict = false, level = LEVEL_OF.terminatingBackends }: { strict?: boolean; level?: number } = {}) {
  const log = new TestLog();
  for (const id of ['n1', 'n2']) log.announce(id, level);
  log.run({ type: 'features.raise', level });
  const pool = { name: 'app', health: { protocol: 'none' }, affinity: { type: 'source-ip', strict } };
  expect(log.run({ type: 'config.replace', document: { pools: [pool] } }).ok).toBe(true);
  function report(states: readonly string[], { node = 'n1', fingerprint = states.join() }: Report = {}): void {
    const value = states.map((state, at) => ({ address: `10.1.0.${at + 1}:80`, state }));
    const put = [{ kind: 'endpoints', name: 'app', object: 'Service app', value, fingerprint } as const];
    expect(log.run({ type: 'provider.update', provider: 'test', node, put, remove: [] }).ok).toBe(true);
  }
  function pinTo(id: string): boolean {
    const result = log.run(pinsPut([['app', 1, log.state.backends.get(`app/${id}`)!.slot]]));
    return result.ok && result.changed;
  }
  const shedding = () =>
    compileRouting(log.state).pools[0]!.backends.flatMap(({ id, shedsSessions }) => (shedsSessions ? id : []));
  report(['ready', 'ready']);
  expect(pinTo(OLD)).toBe(true);
  return { log, report, pinTo, shedding };
}

it('moves the sessions of a terminating endpoint, and publishes its pool when that begins and ends', () => {
  const { log, report, pinTo, shedding } = start();
  const publishedPools = () => [...log.applied.at(-1)!.changes.items.pools];
  report(['terminating', 'ready']);
  expect([shedding(), publishedPools()]).toEqual([[OLD], ['app']]);
  expect(pinTo(NEW)).toBe(true);
  report(['ready', 'ready']);
  expect([shedding(), publishedPools()]).toEqual([[], ['app']]);
});

it('keeps a pin on a terminating endpoint while no other can serve', () => {
  const { report, pinTo } = start();
  report(['terminating', 'terminating']);
  expect(pinTo(NEW)).toBe(false);
});

it('keeps the sessions of an endpoint that an operator drains, until it terminates', () => {
  const { log, report, pinTo, shedding } = start();
  log.run({ type: 'backend.set', pool: 'app', id: OLD, state: 'draining' });
  expect([shedding(), pinTo(NEW)]).toEqual([[], false]);
  report(['terminating', 'ready']);
  expect([shedding(), pinTo(NEW)]).toEqual([[OLD], true]);
});

it('keeps the sessions of an endpoint whose report is outdated, until another node sees it terminate', () => {
  const { report, pinTo, shedding } = start();
  report(['terminating', 'ready'], { fingerprint: REPLACED });
  expect([shedding(), pinTo(NEW)]).toEqual([[], false]);
  report(['terminating'], { node: 'n2' });
  expect([shedding(), pinTo(NEW)]).toEqual([[OLD], true]);
});

it.each([
  ['with strict affinity', { strict: true }],
  ['until all members support moving them', { level: LEVEL_OF.terminatingBackends - 1 }],
])('keeps the sessions of a terminating endpoint %s', (_, options) => {
  const { report, pinTo, shedding } = start(options);
  report(['terminating', 'ready']);
  expect([shedding(), pinTo(NEW)]).toEqual([[], false]);
});
