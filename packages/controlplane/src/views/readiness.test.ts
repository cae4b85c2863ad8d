/** Tests each reason for not being ready, and the conditions that only need to be met once. */
import { describe, expect, it } from 'vitest';
import { Readiness, type ReadinessFacts } from './readiness.ts';

const HEALTHY: ReadinessFacts = {
  stalled: false,
  caughtUp: true,
  isListed: true,
  notFound: () => [],
  listenerErrors: [],
  unknownBackends: () => [],
  awaitsConfig: false,
  draining: false,
  isolated: false,
  noQuorum: null,
  readyWithoutQuorum: true,
  stopping: false,
  quarantine: '',
  fullDisk: '',
  removed: false,
  witness: false,
};

describe('readiness', () => {
  it('reports a healthy node as ready, even without a quorum', () => {
    expect(new Readiness().reasons(HEALTHY)).toEqual([]);
    expect(new Readiness().reasons({ ...HEALTHY, noQuorum: 'no quorum' })).toEqual([]);
  });

  it.each([
    [{ stopping: true }, 'stopping'],
    [{ caughtUp: false }, 'not caught up'],
    [{ caughtUp: false, notFound: () => ['n2: connection refused'] }, 'n2: connection refused'],
    [{ awaitsConfig: true }, 'initial configuration'],
    [{ unknownBackends: () => ['api/b1'] }, 'api/b1'],
    [{ listenerErrors: ['listener web cannot open port 80: EACCES'] }, 'EACCES'],
    [{ draining: true }, 'draining'],
    [{ isolated: true }, 'isolated'],
    [{ quarantine: 'quarantined' }, 'quarantined'],
    [{ fullDisk: 'the disk is full' }, 'disk'],
    [{ removed: true }, 'removed'],
    [{ noQuorum: 'no quorum', readyWithoutQuorum: false }, 'no quorum'],
  ] satisfies [Partial<ReadinessFacts>, string][])('reports a node as not ready given %o', (facts, reason) => {
    expect(new Readiness().reasons({ ...HEALTHY, ...facts }).join()).toContain(reason);
  });

  it('stays ready when a backend without a verdict is added later', () => {
    const readiness = new Readiness();
    expect(readiness.reasons({ ...HEALTHY, unknownBackends: () => ['a/1', 'a/2', 'a/3', 'a/4', 'a/5'] })).toEqual([
      'waiting for the first health checks: a/1, a/2, a/3 and 2 more',
    ]);
    expect(readiness.reasons(HEALTHY)).toEqual([]);
    expect(readiness.reasons({ ...HEALTHY, unknownBackends: () => ['a/6'] })).toEqual([]);
  });

  it('waits until a new node is listed as a member, but not when its entry expires later', () => {
    const readiness = new Readiness();
    expect(readiness.reasons({ ...HEALTHY, isListed: false })).toEqual(['not caught up with the cluster yet']);
    expect(readiness.reasons(HEALTHY)).toEqual([]);
    expect(readiness.reasons({ ...HEALTHY, isListed: false })).toEqual([]);
  });

  it('still waits for the first health checks after the initial configuration arrives', () => {
    const readiness = new Readiness();
    readiness.reasons({ ...HEALTHY, awaitsConfig: true });
    expect(readiness.reasons({ ...HEALTHY, unknownBackends: () => ['a/1'] })).toHaveLength(1);
  });
});
