/**
 * Tests how the state machine derives verdicts: voting, observer timeouts, drains, isolation, flapping and ejection.
 */
import { WITNESS_REASON } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../limits.ts';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { isIsolated, readHealth } from './reads.ts';

function cluster(options: { nodes?: number; backends?: number; pool?: object } = {}): TestLog {
  const { nodes = 3, backends = 3, pool = {} } = options;
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(backends, pool) });
  log.join(...Array.from({ length: nodes }, (_, at) => `n${at + 1}`));
  return log;
}

const ALL = ['api/b1', 'api/b2', 'api/b3'];

function allUp(log: TestLog, nodes = 3): TestLog {
  for (let node = 1; node <= nodes; node++) log.observe(`n${node}`, true, ...ALL);
  return log;
}

/** Advances log time by `ms` while `nodes` keep sending heartbeats. */
function waitWithHeartbeats(log: TestLog, ms: number, ...nodes: string[]): void {
  for (let left = ms; left > 0; left -= 5_000) {
    log.wait(Math.min(left, 5_000));
    for (const node of nodes) log.observe(node, true);
  }
}

describe('verdicts', () => {
  it.each([
    ['majority', 'uuu', 'up'],
    ['majority', 'uud', 'up'],
    ['majority', 'udd', 'down'],
    ['majority', 'ddd', 'down'],
    ['majority', 'u', 'unknown'],
    ['majority', 'd', 'unknown'],
    ['majority', 'ud', 'unknown'],
    ['majority', 'uu', 'up'],
    ['any', 'uud', 'down'],
    ['any', 'uu', 'up'],
    ['any', 'd', 'down'],
    ['any', 'u', 'unknown'],
    ['all', 'udd', 'up'],
    ['all', 'dd', 'unknown'],
    ['all', 'ddd', 'down'],
    ['all', 'u', 'up'],
  ])(
    'applies policy %s to the votes %s (u: up, d: down) of three nodes and decides %s',
    (observers, votes, verdict) => {
      const log = cluster({ pool: { health: { observers } } });
      for (const [at, vote] of votes.split('').entries()) log.observe(`n${at + 1}`, vote === 'u', 'api/b1');
      expect(log.verdict('api/b1')).toBe(verdict);
    },
  );

  it('reports a changed verdict in the change set and records its reason', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    expect(log.applied.at(-1)?.changes.verdicts).toEqual([]);
    const upSinceMs = log.state.verdicts.get('api/b1')?.upSinceMs;
    log.pass(1_000);
    log.observe('n3', false, 'api/b1');
    expect(log.state.verdicts.get('api/b1')).toMatchObject({ upSinceMs, sinceMs: log.nowMs });
    expect(log.applied.at(-1)?.changes).toMatchObject({
      config: false,
      revision: false,
      backends: [{ pool: 'api', id: 'b1' }],
      verdicts: [{ pool: 'api', id: 'b1', from: 'up', to: 'down' }],
    });
    expect(readHealth(log.state)[0]).toMatchObject({
      verdict: 'down',
      reason: '2 of 3 observers see it down; n1: connect refused',
      observers: [
        { node: 'n1', ok: false, counts: true },
        { node: 'n2', ok: true },
        { node: 'n3', ok: false },
      ],
    });
  });

  it('marks a backend up if its pool has no health checks', () => {
    const log = cluster({ pool: { health: { protocol: 'none' } } });
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('resets the verdict when the address of a backend changes, but not on other changes', () => {
    const log = allUp(cluster());
    const patch = (fields: object) =>
      log.run({ type: 'resource.patch', kind: 'backend', pool: 'api', name: 'b1', patch: fields });
    patch({ priority: 1 });
    expect(log.verdict('api/b1')).toBe('up');
    patch({ address: '10.0.0.9:80' });
    expect(log.verdict('api/b1')).toBe('unknown');
    expect(log.state.observations.has('api/b1')).toBe(false);
  });

  it('re-evaluates verdicts when an observer returns as a new replica', () => {
    const log = allUp(cluster({ pool: { health: { observers: 'any' } } }));
    log.observe('n1', false, 'api/b1');
    expect(log.verdict('api/b1')).toBe('down');
    const facts = { raft: 'n1:7500', api: 'n1:7400', version: '0.1.0', featureLevel: FEATURE_LEVEL };
    expect(log.run({ type: 'member.announce', id: 'n1', replica: 'n1#2', ...facts })).toMatchObject({ ok: true });
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('re-evaluates verdicts immediately when the observer policy changes', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { health: { observers: 'any' } } });
    expect(log.verdict('api/b1')).toBe('down');
  });
});

describe('voting rights', () => {
  it('lets a single balancer decide next to a witness', () => {
    const log = allUp(cluster({ nodes: 2 }), 1);
    log.run({ type: 'member.status', id: 'n2', ready: false, reasons: [WITNESS_REASON] });
    log.wait(1_000);
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('discards observations that were proposed before a pause, and requests new ones', () => {
    const log = allUp(cluster({ pool: { health: { observers: 'any' } } }));
    const proposedMs = log.nowMs;
    log.wait(4_000);
    log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
    log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: true }] });
    const observations = [{ pool: 'api', backend: 'b1', ok: false, latencyMs: 1, detail: '', atMs: 1 }];
    log.run({ type: 'observe', node: 'n1', incarnation: '1', observations, proposedMs });
    expect(log.applied.at(-1)?.changes.notices.forgotten).toEqual(['n1']);
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('drops the observations of dead members', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: false }] });
    expect(log.applied.at(-1)?.changes.notices.forgotten).toEqual(['n2']);
    expect(readHealth(log.state)[0]?.observers.map((observer) => observer.node)).toEqual(['n1', 'n3']);
    // The two live nodes are tied, so the previous verdict stands.
    expect(log.verdict('api/b1')).toBe('up');
    log.observe('n3', false, 'api/b1');
    expect(log.verdict('api/b1')).toBe('down');
    log.run({ type: 'member.liveness', items: [{ id: 'n3', alive: false }] });
    log.observe('n1', true, 'api/b1');
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('drops the observations of a node that stops sending heartbeats until it resends them', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    waitWithHeartbeats(log, 20_000, 'n1');
    // n2 and n3 have not reported for more than 15 s, so n1 decides alone.
    expect(log.verdict('api/b1')).toBe('down');
    expect(log.applied.flatMap(({ changes }) => changes.notices.forgotten ?? [])).toEqual(['n2', 'n3']);
    // A heartbeat does not restore their dropped observations.
    for (const node of ['n2', 'n3']) log.observe(node, true);
    expect(log.verdict('api/b1')).toBe('down');
    for (const node of ['n2', 'n3']) log.observe(node, true, ...ALL);
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('keeps the votes of all nodes after a gap in log time', () => {
    const log = allUp(cluster());
    log.leap(3_600_000);
    // The first node to report after the gap must not decide alone.
    log.observe('n1', false, ...ALL);
    expect(log.verdict('api/b1')).toBe('up');
    waitWithHeartbeats(log, 20_000, 'n1');
    expect(log.verdict('api/b1')).toBe('down');
  });

  it('ignores the observations of a draining node', () => {
    const log = allUp(cluster());
    log.run({ type: 'drain.set', id: 'n2' });
    for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b1');
    // The two remaining voters are tied.
    expect(log.verdict('api/b1')).toBe('up');
    expect(readHealth(log.state)[0]?.observers[1]).toMatchObject({ node: 'n2', counts: false, why: 'draining' });
    log.run({ type: 'drain.cancel', id: 'n2' });
    expect(log.verdict('api/b1')).toBe('down');
  });

  it('discards observations from unknown nodes and previous incarnations', () => {
    const log = allUp(cluster());
    const report = { type: 'observe', node: 'n1', incarnation: '0', observations: [] } as const;
    expect(log.run(report)).toMatchObject({ ok: false, code: 'CONFLICT' });
    expect(log.run({ ...report, node: 'n9' })).toMatchObject({ ok: false, code: 'NOT_FOUND' });
    log.observe('n1', false, 'api/b1');
    const newReplica = { replica: 'n1#2', raft: 'a', api: 'b', version: '1', featureLevel: FEATURE_LEVEL };
    log.run({ type: 'member.announce', id: 'n1', ...newReplica });
    expect(readHealth(log.state)[0]?.observers.map((observer) => observer.node)).toEqual(['n2', 'n3']);
  });

  it('ignores the observations of removed members', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    log.run({ type: 'member.remove', id: 'n2' });
    log.run({ type: 'member.remove', id: 'n3' });
    expect(log.verdict('api/b1')).toBe('down');
  });
});

describe('observer isolation', () => {
  it('ends an isolation when the disputed backends are removed', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b2', 'api/b3');
    waitWithHeartbeats(log, 10_000, 'n1', 'n2', 'n3');
    expect(isIsolated(log.state, 'n1')).toBe(true);
    log.run({ type: 'config.replace', document: sampleDocument(1) });
    log.wait(1_000);
    expect(isIsolated(log.state, 'n1')).toBe(false);
  });

  it('isolates the only node that sees most backends down, and restores its vote when it agrees again', () => {
    const log = allUp(cluster({ pool: { health: { observers: 'any' } } }));
    log.observe('n1', false, 'api/b1', 'api/b2');
    expect(log.verdict('api/b1')).toBe('down');
    waitWithHeartbeats(log, 5_000, 'n1', 'n2', 'n3');
    expect(isIsolated(log.state, 'n1')).toBe(false);
    waitWithHeartbeats(log, 5_000, 'n1', 'n2', 'n3');
    expect(isIsolated(log.state, 'n1')).toBe(true);
    expect(log.applied.some(({ changes }) => changes.isolated.includes('n1'))).toBe(true);
    expect(log.verdict('api/b1')).toBe('up');
    log.observe('n1', true, 'api/b1');
    expect(isIsolated(log.state, 'n1')).toBe(false);
  });

  it('does not isolate a node if another confirms its observations within a probe interval', () => {
    const log = allUp(cluster());
    log.observe('n1', false, ...ALL);
    waitWithHeartbeats(log, 6_000, 'n1', 'n2', 'n3');
    log.observe('n2', false, ...ALL);
    waitWithHeartbeats(log, 30_000, 'n1', 'n2', 'n3');
    expect(['n1', 'n2', 'n3'].filter((node) => isIsolated(log.state, node))).toEqual([]);
    expect(log.verdict('api/b1')).toBe('down');
  });

  it('does not isolate a node that sees only one of several backends down', () => {
    const log = allUp(cluster());
    log.observe('n1', false, 'api/b1');
    waitWithHeartbeats(log, 60_000, 'n1', 'n2', 'n3');
    expect(isIsolated(log.state, 'n1')).toBe(false);
  });

  it('does not isolate a node if there is only one backend', () => {
    const log = allUp(cluster());
    for (const name of ['b2', 'b3']) log.run({ type: 'resource.delete', kind: 'backend', pool: 'api', name });
    log.observe('n1', false, 'api/b1');
    waitWithHeartbeats(log, 60_000, 'n1', 'n2', 'n3');
    expect(isIsolated(log.state, 'n1')).toBe(false);
  });

  it('isolates the node that cannot reach the backends in a cluster of two', () => {
    const log = allUp(cluster({ nodes: 2 }), 2);
    log.observe('n2', false, ...ALL);
    expect(log.verdict('api/b1')).toBe('up');
    waitWithHeartbeats(log, 10_000, 'n1', 'n2');
    expect([isIsolated(log.state, 'n1'), isIsolated(log.state, 'n2')]).toEqual([false, true]);
    log.observe('n1', false, 'api/b1');
    expect(log.verdict('api/b1')).toBe('down');
  });
});

describe('flap damping', () => {
  function flap(log: TestLog): void {
    for (const ok of [false, true]) for (const node of ['n1', 'n2', 'n3']) log.observe(node, ok, 'api/b1');
  }

  it('ends a hold-down when the check changes', () => {
    const log = allUp(cluster());
    for (let count = 0; count < 4; count++) flap(log);
    log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { health: { protocol: 'none' } } });
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('holds a flapping backend down for longer each time, and resets the count once it is stable', () => {
    const log = allUp(cluster());
    for (let flapCount = 1; flapCount <= 3; flapCount++) {
      flap(log);
      expect(log.verdict('api/b1')).toBe('up');
    }
    flap(log);
    expect(readHealth(log.state)[0]).toMatchObject({ verdict: 'down', flapCount: 4, holdUntilMs: log.nowMs + 30_000 });
    waitWithHeartbeats(log, 29_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('down');
    waitWithHeartbeats(log, 2_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('up');
    flap(log);
    expect(readHealth(log.state)[0]).toMatchObject({ verdict: 'down', flapCount: 5, holdUntilMs: log.nowMs + 60_000 });
    waitWithHeartbeats(log, 400_000, 'n1', 'n2', 'n3');
    expect(readHealth(log.state)[0]).toMatchObject({ verdict: 'up', flapCount: 0, holdUntilMs: 0 });
  });
});

describe('duration limits', () => {
  it('holds a constantly flapping backend down for at most five minutes', () => {
    const log = allUp(cluster());
    for (let flapCount = 1; flapCount <= 30; flapCount++)
      for (const ok of [false, true]) for (const node of ['n1', 'n2', 'n3']) log.observe(node, ok, 'api/b1');
    expect(readHealth(log.state)[0]).toMatchObject({ flapCount: 30, holdUntilMs: log.nowMs + 300_000 });
  });

  it('ejects a repeatedly failing backend for at most five minutes', () => {
    const log = allUp(cluster({ pool: { outlier: { baseEjectionMs: 200_000 } } }));
    const propose = () => log.run({ type: 'outlier.propose', pool: 'api', backend: 'b1', node: 'n1' });
    propose();
    waitWithHeartbeats(log, 210_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('up');
    propose();
    expect(readHealth(log.state)[0]?.ejectedUntilMs).toBe(log.nowMs + 300_000);
  });
});

describe('outlier ejection', () => {
  const outlier = { outlier: { baseEjectionMs: 10_000 } };
  const propose = (log: TestLog, backend: string) =>
    log.run({ type: 'outlier.propose', pool: 'api', backend, node: 'n1' });

  it('ejects backends up to the limit of the pool and restores them when the ejection expires', () => {
    const log = allUp(cluster({ pool: outlier }));
    expect(propose(log, 'b1')).toMatchObject({ ok: true, changed: true });
    expect(log.verdict('api/b1')).toBe('ejected');
    expect(propose(log, 'b2')).toMatchObject({ ok: false, code: 'CONFLICT' });
    waitWithHeartbeats(log, 9_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('ejected');
    waitWithHeartbeats(log, 2_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('up');
    propose(log, 'b1');
    waitWithHeartbeats(log, 11_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('ejected');
  });

  it('marks an ejected backend down when its probes fail', () => {
    const log = allUp(cluster({ pool: outlier }));
    propose(log, 'b1');
    for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b1');
    expect(log.verdict('api/b1')).toBe('down');
    waitWithHeartbeats(log, 60_000, 'n1', 'n2', 'n3');
    expect(log.verdict('api/b1')).toBe('down');
  });

  it('keeps a backend ejected past the ejection time until an observer sees it up', () => {
    const log = allUp(cluster({ pool: outlier }));
    propose(log, 'b1');
    log.run({ type: 'member.liveness', items: ['n1', 'n2', 'n3'].map((id) => ({ id, alive: false })) });
    log.wait(20_000);
    expect(log.verdict('api/b1')).toBe('ejected');
    log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: true }] });
    log.observe('n2', true, 'api/b1');
    expect(log.verdict('api/b1')).toBe('up');
  });

  it('rejects an ejection of the last available backend, without outlier detection, or from a non-voter', () => {
    const last = allUp(cluster({ pool: outlier }));
    for (const id of ['b2', 'b3']) last.run({ type: 'backend.set', pool: 'api', id, state: 'maintenance' });
    expect(propose(last, 'b1')).toMatchObject({ ok: false, code: 'CONFLICT' });
    expect(propose(allUp(cluster()), 'b1')).toMatchObject({ ok: false, code: 'CONFLICT' });
    const dead = allUp(cluster({ pool: outlier }));
    dead.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
    expect(propose(dead, 'b1')).toMatchObject({ ok: false, code: 'CONFLICT' });
    expect(propose(dead, 'none')).toMatchObject({ ok: false, code: 'NOT_FOUND' });
  });
});
