/** Tests what a rollback of an app does after a shift. */
import { beforeEach, expect, it } from 'vitest';
import { AppLog } from './testing/app-log.ts';
import { appOf, refusalOf, routesOf, warningsOf } from './testing/samples.ts';

const poolsOf = (address: string) => [{ name: 'shop-next', backends: [address], health: { protocol: 'none' } }];
const version = (address: string) => appOf('shop', { health: { protocol: 'none' }, pools: poolsOf(address) });

let log: AppLog;
let first: number;
beforeEach(() => {
  log = new AppLog();
  first = log.apply([version('127.0.0.1:2'), appOf('blog')]).revision;
  log.apply(version('127.0.0.1:3'));
});

function shift(steps: number[], result: 'healthy' | 'inconclusive' | 'errors' = 'healthy', to = 'shop-next'): void {
  const { revision } = log.must({ type: 'guard.shift', route: 'shop.test', to, steps, guard: { watchMs: 1_000 } });
  log.must({ type: 'guard.verdict', revision, stepRevision: revision, result, evidence: [] });
}

const served = () => routesOf(log).find(({ match }) => match.host === 'shop.test');
const hasSecondVersion = () => log.state.backends.has('shop-next/127-0-0-1-3');

it.each([
  ['is complete', [100], 'healthy'],
  ['has stopped halfway', [50, 100], 'inconclusive'],
] as const)('returns visitors to the previous pool after a shift that %s', (_, steps, result) => {
  shift([...steps], result);
  expect(log.rollBack('shop').returnsTo).toBe('shop');
  expect([served(), hasSecondVersion()]).toMatchObject([{ pool: 'shop', split: [] }, true]);
  expect(log.describe('shop').isEdited).toBe(false);
  // The shift is no longer in effect, so a second rollback restores the earlier file.
  expect(log.rollBack('shop').restores).toBe(first);
});

it('undoes only the latest of two shifts', () => {
  shift([100]);
  shift([100], 'healthy', 'shop');
  expect(log.rollBack('shop').returnsTo).toBe('shop-next');
  expect(served()?.pool).toBe('shop-next');
});

const WITHDRAWN = 'app: sends visitors to pool shop-next again, which was withdrawn after the last shift to it';
const leadingTo = (pool: string) => ({ ...version('127.0.0.1:3'), backends: ['127.0.0.1:1'], routes: [{ pool }] });
const rollBack = (revision?: number) => [
  warningsOf(log.rollBack('shop', revision)).includes(WITHDRAWN),
  served()?.pool,
];

it('says so if a repeated rollback restores a file with the withdrawn pool', () => {
  for (const pool of ['shop-next', 'shop']) log.apply(leadingTo(pool));
  shift([100]);
  expect(rollBack()).toEqual([false, 'shop']);
  expect(rollBack()).toEqual([true, 'shop-next']);
});

it('says so if it returns to a discarded file that had followed the shift', () => {
  shift([100]);
  const { revision } = log.apply(leadingTo('shop-next'), { edits: 'overwrite' });
  expect(rollBack()).toEqual([false, 'shop']);
  expect(rollBack(revision)).toEqual([true, 'shop-next']);
});

it('says so if it undoes an earlier shift from the withdrawn pool', () => {
  for (const to of ['shop-next', 'shop', 'shop-next']) shift([100], 'healthy', to);
  expect(rollBack()).toEqual([false, 'shop']);
  expect(rollBack()).toEqual([true, 'shop-next']);
});

it('does not call a pool withdrawn that returns with its deleted app', () => {
  shift([100]);
  log.apply(leadingTo('shop-next'), { edits: 'overwrite' });
  log.delete('shop');
  expect(rollBack()).toEqual([false, 'shop-next']);
});

it('changes nothing if the shift was undone', () => {
  shift([100], 'errors');
  expect([log.rollBack('shop').changed, hasSecondVersion()]).toEqual([false, true]);
});

it('undoes a later edit before the shift', () => {
  shift([100]);
  log.must({ type: 'backend.set', pool: 'shop-next', id: '127-0-0-1-3', weight: 7 });
  expect([log.rollBack('shop').returnsTo, served()?.pool]).toEqual([undefined, 'shop-next']);
  expect(log.rollBack('shop').returnsTo).toBe('shop');
});

it('restores the revision that the user names', () => {
  shift([100]);
  expect(log.rollBack('shop', first, { edits: 'overwrite' }).returnsTo).toBeUndefined();
  expect(hasSecondVersion()).toBe(false);
});

it('leaves the shift of another app alone', () => {
  log.apply(appOf('blog', { algorithm: 'maglev' }));
  shift([100]);
  expect(log.rollBack('blog').returnsTo).toBeUndefined();
  expect(served()?.pool).toBe('shop-next');
});

it.each([
  ['has been deployed since', { type: 'deployment.start', pool: 'shop', lock: { name: 'lock', token: 1 } }],
  ['has no healthy backend', { type: 'backend.set', pool: 'shop', id: '127-0-0-1-1', state: 'maintenance' }],
] as const)('refuses to return to a pool that %s', (obstacle, command) => {
  shift([100]);
  log.must(command);
  expect(refusalOf(() => log.rollBack('shop'))).toBe(`app shop was shifted from pool shop, which ${obstacle}`);
});
