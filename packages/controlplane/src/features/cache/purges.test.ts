/** Tests the table of purges, and the purges that deployments, shifts and rollbacks cause. */
import fc from 'fast-check';
import { type CachePurge, LEVEL_OF } from '@flotilla/shared';
import { seeds } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { Table } from '../../state/table.ts';
import { sampleDocument, type TestCommand, TestLog } from '../../state-machine/testing/log.ts';
import { AppLog } from '../apps/testing/app-log.ts';
import { appOf } from '../apps/testing/samples.ts';
import { addPurge, oldestFirst } from './state/purges.ts';

const CACHED = [{ type: 'cache' }];
const UNCHECKED = { health: { protocol: 'none' } };

const covers = (wide: CachePurge, narrow: CachePurge): boolean =>
  wide.index >= narrow.index &&
  (wide.expiredAt === undefined || narrow.expiredAt !== undefined) &&
  (wide.queryDigests === undefined || String(wide.queryDigests) === String(narrow.queryDigests)) &&
  (['host', 'pathPrefix', 'pool', 'keepsImmutable'] as const).every(
    (field) => wide[field] === undefined || wide[field] === narrow[field],
  );

describe('the table of purges', () => {
  const fields = fc.oneof(
    fc.record({ host: fc.constantFrom('a', 'b', 'c') }),
    { weight: 5, arbitrary: fc.record({ host: fc.constantFrom('a', 'b', 'c'), pathPrefix: fc.nat(9).map(String) }) },
    fc.record({ host: fc.constant('a'), pathPrefix: fc.constant('0'), queryDigests: fc.nat(3).map((at) => [`${at}`]) }),
    fc.record(
      { pool: fc.nat(5).map(String), keepsImmutable: fc.constant(true as const), expiredAt: fc.nat() },
      { requiredKeys: ['pool', 'keepsImmutable'] },
    ),
  );

  it.each(seeds({ few: 1, many: 20 }))('stays within its limits and never loses a purge, with seed %i', (seed) => {
    const property = fc.property(fc.array(fields, { minLength: 40, maxLength: 80 }), (list) => {
      const table = new Table<CachePurge>('purges');
      const added = list.map((each, at) => ({ index: at + 1, ...each }));
      for (const purge of added) {
        addPurge(table, purge, { prefixesPerHostCount: 3, rowsCount: 9 });
        const rows = oldestFirst(table);
        expect(added.slice(0, purge.index).filter((each) => !rows.some((row) => covers(row, each)))).toEqual([]);
        expect(rows.filter(({ index }) => index === purge.index)).toEqual([purge]);
        expect(rows.length).toBeLessThanOrEqual(9);
        expect(rows.filter((row) => row.host === 'a' && row.pathPrefix).length).toBeLessThanOrEqual(3);
      }
    });
    fc.assert(property, { seed, numRuns: 30 });
  });

  it('keeps one row for a repeated purge, and confines many prefixes to their host', () => {
    const table = new Table<CachePurge>('purges');
    for (const index of [1, 2]) addPurge(table, { index, host: 'blog.test' });
    for (let index = 3; index < 3_000; index++) addPurge(table, { index, host: 'shop.test', pathPrefix: `/${index}` });
    const [blog, shop, ...prefixes] = oldestFirst(table);
    expect([blog, shop]).toEqual([
      { index: 2, host: 'blog.test' },
      { index: prefixes[0]!.index - 1, host: 'shop.test' },
    ]);
    expect(prefixes.length).toBeLessThanOrEqual(100);
  });
});

function start(filters: readonly object[], level?: number) {
  const log = new TestLog(level);
  log.join('n1');
  const must = (command: TestCommand): number => {
    const result = log.run(command);
    if (!result.ok) throw new Error(result.message);
    return result.index;
  };
  /** Returns the pools whose purge a command publishes. `*` stands for all. */
  const purged = (command: TestCommand): string[] => {
    const index = must(command);
    const rows = oldestFirst(log.state.cachePurges).filter((row) => row.index === index);
    if (log.applied.at(-1)?.changes.routingPart !== true) return [];
    return rows.map(({ pool = '*', keepsImmutable }) => (keepsImmutable ? pool : `${pool} with assets`));
  };
  must({ type: 'config.replace', document: sampleDocument(2, UNCHECKED) });
  const value = { ...UNCHECKED, backends: [{ id: 'b1', address: '10.0.1.1:80' }] };
  must({ type: 'resource.put', kind: 'pool', name: 'next', value });
  const setFilters = (list: readonly object[]) =>
    purged({ type: 'resource.patch', kind: 'listener', name: 'web', patch: { filters: list } });
  setFilters(filters);
  return { log, must, purged, setFilters };
}

describe('automatic purges', () => {
  it('follow the return and the rejection of a server, the drain of the last old one, and the end', () => {
    const { must, purged } = start(CACHED);
    const lock = {
      name: 'l',
      token: must({ type: 'lease.take', name: 'l', holder: 'a', session: '1', ttlMs: 30_000 }),
    };
    const id = must({ type: 'deployment.start', pool: 'api', lock });
    const hold = { enabledSince: 0, wasDraining: false, isUntouched: true, failed: '' };
    const step = (backend: string, fields: object) =>
      purged({ type: 'deployment.backend', pool: 'api', deployment: id, backend, ...fields }).join();
    expect([step('b1', { hold }), step('b1', { release: 'new' }), step('b1', { hold: null })]).toEqual(['', '', 'api']);
    expect([step('b2', { hold }), step('b2', { hold, release: 'rejected' })]).toEqual(['api', 'api']);
    expect(purged({ type: 'deployment.end', id, status: 'rejected', reason: '' })).toEqual(['api']);
  });

  it('cover both pools at the start and the end of a shift, and at the return from it', () => {
    const { log, purged } = start(CACHED);
    const both = ['api', 'next'];
    expect(purged({ type: 'guard.shift', to: 'next', steps: [100], guard: { watchMs: 1_000 } })).toEqual(both);
    const { revision } = log.state.meta;
    const verdict = { revision, stepRevision: revision, result: 'healthy', evidence: [] } as const;
    expect(purged({ type: 'guard.verdict', ...verdict })).toEqual(both);
    expect(purged({ type: 'deployment.revert', id: revision })).toEqual(both);
  });

  it("cover the pools of a guard's undo, and all pools at a rollback of the cluster", () => {
    const { log, must, purged } = start(CACHED);
    const before = log.state.meta.revision;
    const value = { ...UNCHECKED, backends: [{ id: 'b1', address: '10.0.1.2:80' }] };
    const revision = must({ type: 'resource.put', kind: 'pool', name: 'next', value, guard: { watchMs: 1_000 } });
    expect(purged({ type: 'guard.abort', revision })).toEqual(['next']);
    expect(purged({ type: 'config.rollback', revision: before })).toEqual(['*']);
  });

  it.each([
    [LEVEL_OF.expiredPages, true],
    [LEVEL_OF.expiredPages - 1, false],
  ])('at level %i, only expire pages: %s', (level, isExpiry) => {
    const { log, must } = start(CACHED, level);
    const index = must({ type: 'config.rollback', revision: log.state.meta.revision });
    const expiry = isExpiry && { expiredAt: log.state.meta.logTimeMs };
    expect(oldestFirst(log.state.cachePurges).at(-1)).toEqual({ index, keepsImmutable: true, ...expiry });
  });

  it.each([
    [LEVEL_OF.expiredPages, ['next']],
    [LEVEL_OF.expiredPages - 1, []],
  ])('at level %i, cover %j if a pool gets other servers, but not other weights or checks', (level, pools) => {
    const { purged } = start(CACHED, level);
    const put = (name: string, backends: readonly object[], fields = {}) =>
      purged({ type: 'resource.put', kind: 'pool', name, value: { ...UNCHECKED, backends, ...fields } });
    const [first, second] = [1, 2].map((at) => ({ id: `b${at}`, address: `10.0.1.${at}:80` })) as [object, object];
    expect(put('next', [{ ...first, weight: 5 }], { slowStartMs: 1_000 })).toEqual([]);
    expect([put('next', [first, second]), put('next', [second]), put('new', [first])]).toEqual([pools, pools, []]);
  });

  it('cover only the pools of an app at its rollback, and none at a change of its filters', () => {
    const log = new AppLog();
    const pools = () => oldestFirst(log.state.cachePurges).flatMap(({ pool }) => pool ?? []);
    for (const [app, lifetimeMs] of [
      ['blog', 1_000],
      ['shop', 1_000],
      ['shop', 2_000],
    ] as const)
      log.apply({ app, hosts: [`${app}.test`], backends: ['10.0.0.2:80'], filters: [{ type: 'cache', lifetimeMs }] });
    expect(pools()).toEqual([]);
    log.rollBack('shop');
    expect(pools()).toEqual(['shop']);
  });

  it.each([
    [LEVEL_OF.expiredPages, ['*'], ['shop']],
    [LEVEL_OF.outagePages, ['blog'], []],
    [LEVEL_OF.outagePages - 1, ['*'], ['shop']],
  ])('at level %i, cover %j at a rollback while all backends of another pool are down', (level, ofCluster, ofApp) => {
    const log = new AppLog(level);
    const apply = (app: string, lifetimeMs: number) =>
      log.apply(appOf(app, { backends: ['10.0.0.1:80', '10.0.0.2:80'], filters: [{ type: 'cache', lifetimeMs }] }));
    const purgedBy = ({ index }: { index: number }) =>
      oldestFirst(log.state.cachePurges).flatMap((row) => (row.index === index ? (row.pool ?? '*') : []));
    const { revision } = [apply('blog', 1_000), apply('shop', 1_000)][1]!;
    apply('shop', 2_000);
    log.observe('n1', false, 'shop/10-0-0-1-80', 'shop/10-0-0-2-80', 'blog/10-0-0-1-80');
    expect(purgedBy(log.rollBack('shop'))).toEqual(ofApp);
    expect(purgedBy(log.must({ type: 'config.rollback', revision }))).toEqual(ofCluster);
  });

  it('cover a deleted pool with its assets', () => {
    expect(start(CACHED).purged({ type: 'resource.delete', kind: 'pool', name: 'next' })).toEqual(['next with assets']);
  });

  it('are left out without a cache filter, so its return purges everything', () => {
    const { log, purged, setFilters } = start([]);
    expect(purged({ type: 'config.rollback', revision: log.state.meta.revision })).toEqual([]);
    expect(setFilters(CACHED)).toEqual(['* with assets']);
    expect(setFilters([{ type: 'cache', lifetimeMs: 1_000 }])).toEqual([]);
  });
});

it('refuses a purge below its feature level', () => {
  const { log } = start([], LEVEL_OF.cache - 1);
  expect(log.run({ type: 'cache.purge', host: 'shop.test' }).ok).toBe(false);
});

it.each([
  [LEVEL_OF.expiredPages, true],
  [LEVEL_OF.expiredPages - 1, false],
])('at level %i, accepts the purge of one URL: %s', (level, isAccepted) => {
  const command = { type: 'cache.purge', host: 'shop.test', pathPrefix: '/', queryDigests: ['0a1b2c3d'] } as const;
  expect(start([], level).log.run(command).ok).toBe(isAccepted);
});
