/** Tests which backends one of twenty nodes checks, and what it concludes about its own links. */
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { compileRouting } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { CheckPlan } from './check-plan.ts';
import { Prober } from './prober.ts';
import { observes } from './state/observer-sets.ts';
import { type ProbeResult, type ProbeTarget, probeTargets } from './target.ts';

/** The node observes several backends of pool `large`, and none of pool `small`. */
function start(observers = 'majority', check: object = {}) {
  const log = new TestLog();
  log.isChecked = false;
  const nodes = Array.from({ length: 20 }, (_, at) => `n${at}`);
  log.join(...nodes);
  const pools = Object.entries({ large: 40, small: 2 }).map(([name, length]) => ({
    name,
    health: { intervalMs: 50, timeoutMs: 50, ...check, observers: name === 'large' ? observers : 'majority' },
    backends: Array.from({ length }, (_, at) => ({ id: `b${at}`, address: `127.0.0.1:${at + 1}` })),
  }));
  log.run({ type: 'config.replace', document: { pools } });
  const { state } = log;
  const keys = [...state.backends.keys()];
  for (const node of nodes) log.observe(node, true, ...keys);
  const nodeId = nodes.find((id) => !observes(state, id, 'small/b0') && !observes(state, id, 'small/b1'))!;
  /** How many more probes of each backend fail. */
  const failures = new Map<string, number>();
  const failed: string[] = [];
  const probe = ({ pool, backend }: ProbeTarget, done: (result: ProbeResult, code?: string) => void) => {
    const left = failures.get(`${pool}/${backend}`) ?? 0;
    failures.set(`${pool}/${backend}`, left - 1);
    const immediate = setImmediate(() =>
      done({ ok: left <= 0, latencyMs: 1, detail: '' }, left > 0 ? 'ETIMEDOUT' : undefined),
    );
    return () => clearImmediate(immediate);
  };
  const prober: Prober = new Prober({
    probe,
    isKnownUp: () => true,
    onOpinion({ pool, backend, ok }) {
      if (ok) return;
      failed.push(backend);
      plan.doubt(pool, backend);
    },
  });
  const plan: CheckPlan = new CheckPlan({ host: { state, nodeId }, prober, probe, report: () => undefined });
  plan.setTargets(probeTargets(compileRouting(state).pools, new Map(), () => undefined, state));
  onTestFinished(() => {
    plan.close();
    prober.close();
  });
  const until = (what: string, condition: () => boolean) =>
    waitFor(what, () => {
      plan.review();
      return prober.settled && condition();
    });
  const share = keys.filter((key) => observes(state, nodeId, key));
  const others = nodes.filter((id) => id !== nodeId);
  const checkedCount = () => [...prober.opinions()].length;
  return { log, nodeId, others, plan, keys, share, failures, failed, until, checkedCount };
}

it('finds a lost pool that the node does not observe, and adds no checks for one bad link', async () => {
  const { log, others, plan, share, failures, until, checkedCount } = start();
  for (const key of ['small/b0', 'small/b1', share[0]!]) failures.set(key, Infinity);
  await until('a lost pool', () => plan.reach?.lostPoolCount === 1);
  expect([plan.reach?.isSuspect, checkedCount()]).toEqual([false, share.length + 2]);
  // The pool stays lost while one of its backends fails and recovers for the other nodes.
  for (const ok of [false, true]) {
    for (const node of others) log.observe(node, ok, 'small/b0');
    plan.review();
    expect(plan.reach?.lostPoolCount).toBe(1);
  }
  failures.clear();
  await until('the share alone', () => plan.reach?.lostPoolCount === 0 && checkedCount() === share.length);
});

it.each([
  ['keeps a pool that is still lost', ['small/b0', 'small/b1'], [1]],
  ['clears a loss that has ended', [], [1, 0]],
])('%s after a restart', async (_, unreachable, expected) => {
  const { log, nodeId, plan, share, failures, until, checkedCount } = start();
  const reach = { isSuspect: false, lostPoolCount: 1 };
  log.run({ type: 'observe', node: nodeId, incarnation: '1', observations: [], reach });
  for (const key of unreachable) failures.set(key, Infinity);
  plan.review();
  const counts = new Set([plan.reach?.lostPoolCount]);
  await until('the end of the additional checks', () => {
    counts.add(plan.reach?.lostPoolCount);
    return checkedCount() === share.length + unreachable.length;
  });
  expect([...counts]).toEqual(expected);
});

it('checks all backends if the share fails, and is suspect only if most of them fail', async () => {
  const { plan, keys, share, failures, until, checkedCount } = start();
  for (const key of share) failures.set(key, Infinity);
  await until('all checks', () => checkedCount() === keys.length);
  expect(plan.reach).toEqual({ isSuspect: false, lostPoolCount: 0 });
  for (const key of keys) failures.set(key, Infinity);
  await until('the suspicion', () => plan.reach?.isSuspect === true);
});

it('is not suspect for timeouts of backends that their observers report as busy', async () => {
  const { log, others, plan, keys, failures, failed, until } = start();
  for (const key of keys) failures.set(key, Infinity);
  await until('the suspicion', () => failed.length >= keys.length && plan.reach?.isSuspect === true);
  const served = { ok: true, latencyMs: 1, detail: '', atMs: 1, isLate: true } as const;
  const observations = keys.map((key) => ({ pool: key.split('/')[0]!, backend: key.split('/')[1]!, ...served }));
  for (const node of others) log.run({ type: 'observe', node, incarnation: '1', observations });
  plan.review();
  expect(plan.reach?.isSuspect).toBe(false);
});

it('checks a required pool, and all pools without a quorum, ignoring one failed first probe', async () => {
  const { plan, keys, share, failures, failed, until, checkedCount } = start();
  plan.require(new Set(['small']));
  await until('the required pool', () => checkedCount() === share.length + 2);
  for (const key of keys) failures.set(key, 1);
  plan.setAlone(true);
  await until('all checks', () => checkedCount() === keys.length);
  expect(failed).toEqual([]);
});

it('checks all servers of a pool of masters if it observes one, so that it notices a promotion', async () => {
  const { keys, until, checkedCount } = start('majority', { protocol: 'redis', role: 'master' });
  await until('the whole pool', () => checkedCount() === keys.filter((key) => key.startsWith('large/')).length);
});

it('is suspect only if it fails alone, if all nodes observe the pool', async () => {
  const { log, others, plan, keys, failures, failed, until } = start('all');
  for (const key of keys) failures.set(key, Infinity);
  await until('the suspicion', () => failed.length >= 40 && plan.reach?.isSuspect === true);
  for (const node of others.slice(1)) log.observe(node, false, ...keys);
  plan.review();
  expect(plan.reach?.isSuspect).toBe(false);
  await until('the pool that only one node reaches', () => plan.reach?.lostPoolCount === 1);
});

it('confirms that a backend is reachable only while its own check passes', async () => {
  const { plan, share, failures, failed, until } = start();
  const [failing, passing] = share.map((key) => key.split('/')[1]!) as [string, string];
  failures.set(`large/${failing}`, Infinity);
  await until('a failed check', () => failed.includes(failing));
  // The extra probe would pass, but no regular check has passed yet.
  failures.clear();
  const confirmed: string[] = [];
  for (const id of [failing, passing]) plan.ifReachable('large', id, Number(id.slice(1)) + 1, () => confirmed.push(id));
  await until('an extra probe', () => confirmed.includes(passing));
  expect(confirmed).toEqual([passing]);
});
