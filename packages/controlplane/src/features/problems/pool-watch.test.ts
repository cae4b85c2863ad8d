/** Tests the problems of pools and backends on a real state machine. */
import type { HealthOverlay } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { WORK_GRACE_MS } from '../../node/finding.ts';
import { compileRouting } from '../../state-machine/index.ts';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { mergeProblems, Onsets } from './assemble.ts';
import { PoolWatch } from './pool-watch.ts';
import { RouteIndex } from './route-index.ts';

class Fixture {
  readonly log = new TestLog();
  readonly watch = new PoolWatch(
    () => this.log.state,
    () => new RouteIndex(compileRouting(this.log.state).listeners),
  );

  constructor() {
    this.log.join('n1');
    this.log.machine.onApplied(({ changes }) => void this.watch.note(changes));
    this.configure();
    this.log.observe('n1', true, 'api/b1', 'api/b2');
    // The first evaluation reads all pools. Later ones depend on the changes.
    this.problems();
  }

  configure(backends: readonly object[] = [{}, {}], route: object | object[] = { pool: 'api' }): void {
    const list = backends.map((fields, at) => ({ id: `b${at + 1}`, address: `10.0.0.${at + 1}:80`, ...fields }));
    const listeners = [{ name: 'web', port: 8080, protocol: 'http', routes: [route].flat() }];
    const document = { ...sampleDocument(0, { backends: list }), listeners };
    const result = this.log.run({ type: 'config.replace', document });
    if (!result.ok) throw new Error(JSON.stringify(result));
  }

  fail(...ids: string[]): void {
    this.log.observe('n1', false, ...ids.map((id) => `api/${id}`));
  }

  problems(findings = this.watch.findings(null), muted: string[] = []) {
    const common = new Onsets().complete(findings, { nowMs: this.log.nowMs, logOffsetMs: 0 });
    const sitesOf = (pool: string) => this.watch.sitesOf(pool);
    return mergeProblems({ common, byNode: new Map(), memberCount: 1, hasQuorum: true, muted, sitesOf });
  }
}

const MAINTENANCE = { state: 'maintenance' };
const standby = (backend: string) =>
  ({ pool: 'api', backend, ok: false, latencyMs: 1, detail: 'standby', atMs: 1, failure: 'other-role' }) as const;

function deploy(fixture: Fixture): void {
  fixture.configure([MAINTENANCE, {}]);
  fixture.configure();
  fixture.fail('b1');
}

it.each<[string, (fixture: Fixture) => unknown, string[]]>([
  ['all backends are up', () => undefined, []],
  ['a backend is down', (f) => f.fail('b1'), ['warning backend-down:api/b1']],
  [
    'all backends are down',
    (f) => f.fail('b1', 'b2'),
    [
      'warning pool-down:api',
      'warning backend-down:api/b1 < pool-down:api',
      'warning backend-down:api/b2 < pool-down:api',
    ],
  ],
  ['a pool has no backends', (f) => f.configure([]), ['warning pool-down:api']],
  ['a backend is draining', (f) => f.configure([{ state: 'draining' }, {}]), ['planned backend-drained:api/b1']],
  [
    'a backend with weight 0 is down',
    (f) => [f.configure([{ weight: 0 }, {}]), f.fail('b1')],
    ['planned backend-drained:api/b1'],
  ],
  [
    'the last backend is put into maintenance',
    (f) => f.configure([MAINTENANCE]),
    ['warning pool-down:api', 'planned backend-drained:api/b1 < pool-down:api'],
  ],
  ['a deployed backend fails its first check', deploy, ['planned backend-starting:api/b1']],
  [
    'a deployed backend never starts',
    (f) => [deploy(f), f.log.pass(WORK_GRACE_MS), f.fail('b1')],
    ['warning backend-down:api/b1'],
  ],
  ['an unused pool is down', (f) => [f.configure([{}, {}], { respond: { status: 200 } }), f.fail('b1', 'b2')], []],
  [
    'a pool behind a maintenance page is down',
    (f) => [f.configure([{}, {}], { pool: 'api', filters: [{ type: 'maintenance' }] }), f.fail('b1', 'b2')],
    ['planned pool-down:api', 'planned backend-down:api/b1', 'planned backend-down:api/b2'],
  ],
  [
    'a backend is a standby',
    (f) => f.log.run({ type: 'observe', node: 'n1', incarnation: '1', observations: [standby('b1')] }),
    [],
  ],
  [
    'all backends are standbys',
    (f) => f.log.run({ type: 'observe', node: 'n1', incarnation: '1', observations: ['b1', 'b2'].map(standby) }),
    ['warning pool-down:api'],
  ],
])('lists the right problems if %s', (_, act, expected) => {
  const fixture = new Fixture();
  act(fixture);
  const lines = fixture
    .problems()
    .map(({ severity, id, causeId }) => `${severity} ${id}${causeId ? ` < ${causeId}` : ''}`);
  expect(lines).toEqual(expected);
});

it('dates a pool that is down from the verdict on its last backend', () => {
  const fixture = new Fixture();
  fixture.fail('b1');
  fixture.log.pass(1_000);
  fixture.fail('b2');
  const since = new Date(fixture.log.state.meta.logTimeMs).toISOString();
  fixture.log.wait(2_000);
  expect(fixture.problems()[0]).toMatchObject({
    since,
    summary: 'No backend of pool api is up (b1: connect refused).',
  });
});

it('names the host of a pool that is down, and lists it as the cause of one critical problem', () => {
  const fixture = new Fixture();
  fixture.configure([], { match: { host: 'shop.test' }, pool: 'api' });
  const down = fixture.watch.findings(null);
  expect(fixture.problems(down)).toMatchObject([
    { severity: 'warning', summary: 'There are no backends for shop.test in pool api.' },
  ]);
  const site = {
    code: 'site-failing',
    subject: 'shop.test',
    summary: 'It fails',
    causeIds: ['pool-down:api'],
  } as const;
  expect(fixture.problems([...down, site])).toMatchObject([
    { severity: 'critical', id: 'site-failing:shop.test', causeId: 'pool-down:api' },
    { severity: 'warning', id: 'pool-down:api' },
  ]);
});

it.each([
  [['a.test'], ['site-failing:a.test'], 'planned'],
  [['a.test', 'b.test'], ['site-failing:a.test'], 'warning'],
  [['a.test', 'b.test'], ['site-failing:a.test', 'site-failing:b.test'], 'planned'],
  [['a.test', null], ['site-failing:a.test'], 'warning'],
  [[null], ['site-failing:web'], 'planned'],
  [['a.test'], ['clients-giving-up:a.test', 'site-failing'], 'warning'],
])('lists the pool of %j and its backends, if %j is muted, as %s', (hosts, muted, severity) => {
  const fixture = new Fixture();
  fixture.configure(
    [{}, {}],
    hosts.map((host) => ({ match: { host }, pool: 'api' })),
  );
  fixture.fail('b1', 'b2');
  expect(fixture.problems(undefined, muted).map((problem) => problem.severity)).toEqual([severity, severity, severity]);
});

it('reports a pool that is down only for this node', () => {
  const fixture = new Fixture();
  const overlay: HealthOverlay = { down: ['b1', 'b2'].map((id) => ({ pool: 'api', id })) };
  expect(fixture.problems(fixture.watch.localFindings(overlay))[0]).toMatchObject({ id: 'pool-down:api' });
});
