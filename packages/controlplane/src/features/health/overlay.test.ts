/** Tests which backends a node uses, with the real prober and state machine and probes that the test completes. */
import { gradeBackend, NO_HEALTH_OVERLAY, overlayVerdicts, poolFallback } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { compileRouting } from '../../state-machine/index.ts';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { CheckPlan } from './check-plan.ts';
import { OVERLAY_AFTER_MS, OVERLAY_LINGER_MS } from './limits.ts';
import { observeFields } from './observer.ts';
import { shareEjection } from './outliers.ts';
import { Overlay } from './overlay.ts';
import type { probe as runProbe } from './probe.ts';
import { Prober } from './prober.ts';
import { isStarting } from './state/admission.ts';
import { MACHINE_TAG, machineTag } from './state/machine-tag.ts';
import { probeTargets } from './target.ts';

const B1 = { pool: 'api', id: 'b1' };

/** The health code of n1, in a cluster of two nodes with two backends. */
function startNode(pool: object = {}) {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(2, pool) });
  log.join('n1', 'n2');
  const running = new Map<string, (result: boolean | string) => void>();
  const probe: typeof runProbe = ({ backend }, done) => {
    running.set(backend, (result) =>
      done({ ok: result === true, latencyMs: 1, detail: '' }, typeof result === 'string' ? result : undefined),
    );
    return () => void running.delete(backend);
  };
  const prober = new Prober({
    onOpinion: () => undefined,
    joining: (name, id) => log.state.verdicts.get(`${name}/${id}`)?.joining,
    isStarting: (name, id) => isStarting(log.state, `${name}/${id}`),
    probe,
  });
  onTestFinished(() => prober.close());
  const target = {
    overlay: NO_HEALTH_OVERLAY,
    setOverlay: (next: typeof NO_HEALTH_OVERLAY) => void (target.overlay = next),
  };
  const overlay = new Overlay(prober, target);
  const edit = (health: object): void => {
    log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { health } });
    prober.setTargets(probeTargets(compileRouting(log.state).pools, new Map(), () => undefined, log.state));
  };
  edit({});
  /** A string is the code of a system error. */
  const finishProbes = (results: Record<string, boolean | string>): void => {
    for (const [id, finish] of running) finish(results[id] ?? true);
    running.clear();
  };
  const agree = (ok: boolean, ...keys: string[]): void =>
    ['n1', 'n2'].forEach((node) => log.observe(node, ok, ...keys));
  const verdicts = (canCommit = true, nowMs = 1): string => {
    overlay.update(log.state, canCommit, nowMs);
    return ['b1', 'b2'].map((id) => overlayVerdicts(target.overlay)('api', id) ?? log.verdict(`api/${id}`)).join();
  };
  return { log, probe, prober, overlay, target, edit, finishProbes, agree, verdicts };
}

it('keeps a backend despite its own timeouts while another node reports it as busy, but not without a quorum', () => {
  const { log, finishProbes, agree, verdicts } = startNode();
  agree(true, 'api/b1', 'api/b2');
  log.observe('n1', false, 'api/b1');
  finishProbes({ b1: 'ETIMEDOUT' });
  expect(verdicts()).toBe('down,up');
  const served = { pool: 'api', backend: 'b1', ok: true, latencyMs: 1, detail: '', atMs: 1, isLate: true } as const;
  log.run({ type: 'observe', node: 'n2', incarnation: '1', observations: [served] });
  expect(verdicts()).toBe('up,up');
  verdicts(false, 0);
  expect(verdicts(false, OVERLAY_AFTER_MS)).toBe('down,up');
});

it('uses its own checks in both directions without a quorum, and briefly after it returns', () => {
  const { finishProbes, agree, verdicts, target } = startNode();
  agree(true, 'api/b1');
  agree(false, 'api/b2');
  finishProbes({ b1: false });
  expect(verdicts(false, 0)).toBe('up,down');
  // The proxy threads may have an overlay from a previous control thread, which must stay for now.
  expect(target.overlay).toBe(NO_HEALTH_OVERLAY);
  expect(verdicts(false, OVERLAY_AFTER_MS)).toBe('down,up');
  expect(verdicts(true, OVERLAY_AFTER_MS + 1)).toBe('down,up');
  expect(verdicts(true, OVERLAY_AFTER_MS + OVERLAY_LINGER_MS)).toBe('up,down');
});

it.each([
  ['ECONNRESET', 'busy,up'],
  ['ECONNREFUSED', 'down,up'],
])('uses the kind of its own failure with %s without a quorum', (code, expected) => {
  const { edit, finishProbes, agree, verdicts } = startNode();
  edit({ protocol: 'redis' });
  agree(true, 'api/b2');
  agree(false, 'api/b1');
  finishProbes({ b1: code });
  verdicts(false, 0);
  expect(verdicts(false, OVERLAY_AFTER_MS)).toBe(expected);
});

it.each([
  ['majority', 'down,up'],
  ['any', 'down,down'],
  ['all', 'up,up'],
])('resolves a disagreement of two nodes under the policy %s to %s', (observers, expected) => {
  const { log, finishProbes, agree, verdicts } = startNode({ health: { observers } });
  agree(true, 'api/b1');
  agree(false, 'api/b2');
  finishProbes({ b1: false });
  log.observe('n1', false, 'api/b1');
  log.observe('n1', true, 'api/b2');
  expect(verdicts()).toBe(expected);
});

it.each(['ejected', 'ejected here', 'held down'])('uses a backend that is %s only if no other is left', (kind) => {
  const { log, overlay, agree, verdicts } = startNode({ outlier: {} });
  agree(true, 'api/b1', 'api/b2');
  if (kind === 'ejected') log.run({ type: 'outlier.propose', pool: 'api', backend: 'b1', node: 'n2' });
  else if (kind === 'ejected here') overlay.eject(log.state, B1, 1);
  else for (let turn = 0; turn < 8; turn++) agree(turn % 2 === 1, 'api/b1');
  expect(verdicts()).toBe(kind === 'held down' ? 'down,up' : 'ejected,up');
  agree(false, 'api/b2');
  expect(verdicts()).toBe('up,down');
  agree(false, 'api/b1');
  expect(verdicts()).toBe('down,down');
});

it.each([
  [{}, true, 'ejected'],
  [{}, false, 'up'],
  [{ port: 9 }, true, 'up'],
])('shares an ejection only if the traffic port passes a new check (%j, %s)', (health, passes, expected) => {
  const { log, probe, prober, agree, finishProbes } = startNode({ outlier: {}, health });
  const plan = new CheckPlan({ host: { state: log.state, nodeId: 'n1' }, prober, probe, report: () => undefined });
  plan.setTargets(probeTargets(compileRouting(log.state).pools, new Map(), () => undefined, log.state));
  finishProbes({});
  agree(true, 'api/b1', 'api/b2');
  const proposeOwn = (command: unknown) => Promise.resolve(log.run(command as never) as never);
  shareEjection({ state: log.state, nodeId: 'n1', proposeOwn }, plan, B1, {
    debug: () => undefined,
    error: () => undefined,
  });
  finishProbes({ b1: passes });
  expect(log.verdict('api/b1')).toBe(expected);
});

it('keeps results if the interval changes, and discards them, even in flight, if the path changes', () => {
  const { log, prober, edit, finishProbes, agree, verdicts } = startNode();
  finishProbes({ b1: false });
  agree(false, 'api/b1');
  const inFlight = observeFields(log.state, [...prober.opinions()]);
  edit({ intervalMs: 9_000 });
  expect([prober.settled, log.state.observations.size]).toEqual([true, 1]);
  edit({ path: '/other' });
  expect(log.run({ type: 'observe', node: 'n1', incarnation: '1', ...inFlight }).ok).toBe(true);
  expect([prober.settled, log.state.observations.size]).toEqual([false, 0]);
  expect(verdicts()).toBe('down,unknown');
});

it('withholds an opinion after a pause until a new result confirms it', () => {
  const { prober, finishProbes } = startNode();
  const fresh = () => ['b1', 'b2'].map((id) => prober.freshOpinion('api', id)?.ok);
  finishProbes({ b1: false });
  prober.recheck();
  expect(fresh()).toEqual([undefined, undefined]);
  finishProbes({});
  expect(fresh()).toEqual([undefined, true]);
});

it.each([
  ['ENETUNREACH', 'up,up'],
  ['ECONNREFUSED', 'up,down'],
  [false, 'up,down'],
  [true, 'down,up'],
])('keeps the verdict of an unreachable backend without a quorum only if no other works: %s', (b2, expected) => {
  const { finishProbes, agree, verdicts } = startNode();
  agree(true, 'api/b1', 'api/b2');
  finishProbes({ b1: 'ETIMEDOUT', b2 });
  verdicts(false, 0);
  expect(verdicts(false, OVERLAY_AFTER_MS)).toBe(expected);
  expect(verdicts(true, OVERLAY_AFTER_MS + 1)).toBe(expected);
});

it('uses its own result for a machine in a tie, and the verdict of a majority otherwise', () => {
  const { log, prober, target, agree } = startNode();
  agree(true, 'api/b1', 'api/b2');
  const machines = [1, 2].map((at) => machineTag(`m${at}`, `127.0.0.${at}:9`));
  const value = machines.map((tag, at) => ({
    address: `127.1.0.${at + 1}:80`,
    state: 'ready',
    tags: { [MACHINE_TAG]: tag },
  }));
  const common = { name: 'pods', object: 'pods', fingerprint: '1' };
  const put = [
    { ...common, kind: 'pool', value: { health: { protocol: 'none' } } },
    { ...common, kind: 'endpoints', value },
  ] as const;
  log.run({ type: 'provider.update', provider: 'test', put, remove: [] });
  const deviation = (own: boolean, votes: Record<string, boolean>): string => {
    for (const [node, ok] of Object.entries(votes))
      log.run({ type: 'observe.machines', node, observations: [{ machine: machines[0]!, ok, detail: '' }] });
    new Overlay(prober, target, () => own).update(log.state, true, 1);
    return `avoids ${target.overlay.down.length}, uses ${target.overlay.up?.length}`;
  };
  expect(deviation(false, { n1: true, n2: true })).toBe('avoids 0, uses 0');
  expect(deviation(false, { n1: false })).toBe('avoids 1, uses 0');
  expect(deviation(true, { n2: false })).toBe('avoids 0, uses 0');
  expect(deviation(true, { n1: true })).toBe('avoids 0, uses 1');
});

it('requires healthyAfter passes for the first opinion only if the backend is known to be down', async () => {
  const { log } = startNode({ health: { intervalMs: 100, timeoutMs: 100, healthyAfter: 3 } });
  const probed: string[] = [];
  let wasSettled = false;
  const needed = new Map<string, number>();
  const prober = new Prober({
    isKnownDown: (_, backend) => backend === 'b1',
    onOpinion: ({ backend }) => needed.getOrInsert(backend, probed.filter((id) => id === backend).length),
    probe({ backend }, done) {
      probed.push(backend);
      if (!needed.has('b1')) wasSettled = prober.settled;
      queueMicrotask(() => done({ ok: true, latencyMs: 1, detail: '' }));
      return () => undefined;
    },
  });
  onTestFinished(() => prober.close());
  prober.setTargets(probeTargets(compileRouting(log.state).pools, new Map(), () => undefined, log.state));
  await waitFor('both opinions', () => needed.size === 2);
  // A recovery must not delay the use of the other results.
  expect(wasSettled).toBe(true);
  expect(Object.fromEntries(needed)).toEqual({ b1: 3, b2: 1 });
});

it('avoids a returning Unix socket until its own check passes, even if it is up on another node', () => {
  const backends = ['b1', 'b2'].map((id) => ({ id, address: `unix:/run/app/${id}` }));
  const { log, edit, finishProbes, agree, verdicts } = startNode();
  expect(log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { backends } }).ok).toBe(true);
  edit({});
  finishProbes({});
  agree(true, 'api/b1', 'api/b2');
  for (const state of ['maintenance', 'enabled'] as const) log.run({ type: 'backend.set', ...B1, state });
  edit({});
  agree(false, 'api/b1');
  expect(compileRouting(log.state).pools[0]?.backends[0]?.verdict).toBe('starting');
  log.observe('n2', true, 'api/b1');
  expect(verdicts()).toBe('starting,up');
  // Without a checked socket, the node relies on the other node's result.
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', state: 'maintenance' });
  expect(verdicts()).toBe('up,up');
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', state: 'enabled' });
  finishProbes({});
  expect(verdicts()).toBe('up,up');
});

it.each([true, false])('keeps the sessions of an undrained Unix socket if another node first reports ok=%s', (ok) => {
  const backends = ['b1', 'b2'].map((id) => ({ id, address: `unix:/run/app/${id}` }));
  const { log, edit, finishProbes, agree, verdicts, target } = startNode();
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { backends } });
  edit({});
  finishProbes({});
  agree(true, 'api/b1', 'api/b2');
  for (const state of ['draining', 'enabled'] as const) log.run({ type: 'backend.set', ...B1, state });
  edit({});
  agree(ok, 'api/b1');
  verdicts();
  const routed = compileRouting(log.state).pools[0]?.backends[0]?.verdict;
  expect(overlayVerdicts(target.overlay)('api', 'b1') ?? routed).toBe('resuming');
  finishProbes({ b1: false });
  expect(verdicts()).toBe('down,up');
});

it.for([true, false])('uses a backend with a role only after a pass, despite failOpen (quorum: %s)', (canCommit) => {
  const { log, overlay, target, edit, finishProbes, agree } = startNode({ failOpen: true });
  edit({ protocol: 'redis', role: 'master' });
  const used = (): string[] => {
    overlay.update(log.state, canCommit, 1, true);
    const { backends, failOpen } = compileRouting(log.state).pools[0]!;
    const here = backends.map((spec) => ({
      ...spec,
      verdict: overlayVerdicts(target.overlay)('api', spec.id) ?? spec.verdict,
    }));
    const grades = here.map((backend) => gradeBackend(backend, poolFallback(here, failOpen)));
    return here.flatMap(({ id }, at) => (grades[at]!.takesNew || grades[at]!.isLastResort ? id : []));
  };
  expect(used()).toEqual([]);
  finishProbes({ b1: false, b2: false });
  expect(used()).toEqual([]);
  edit({ port: 6380 });
  finishProbes({ b2: false });
  expect(used()).toEqual(['b1']);
  agree(true, 'api/b1');
  edit({ port: 6381 });
  expect(used()).toEqual(['b1']);
});
