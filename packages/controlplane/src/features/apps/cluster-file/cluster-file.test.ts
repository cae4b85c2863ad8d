/** What a rollback would undo of apps. The commands have their own tests in `test/integration`. */
import { expect, it } from 'vitest';
import { readRollback } from '../../configuration/state/index.ts';
import { undoneByRollback } from './cluster-file.ts';
import { AppLog } from '../testing/app-log.ts';
import { appOf } from '../testing/samples.ts';

it('finds the login that somebody else has added after the revision of a rollback', () => {
  const log = new AppLog();
  log.applyCluster({ secrets: [{ name: 'staff', value: 'ann:{SHA}x' }] });
  const { revision } = log.apply(appOf('shop'), { author: 'team' });
  const undone = (author: string) =>
    undoneByRollback(log.state, readRollback(log.state, { revision })!, revision, author).map(({ name }) => name);
  log.apply(appOf('shop', { backends: ['127.0.0.1:10'] }), { author: 'team' });
  expect(undone('admin')).toEqual([]);
  log.apply(appOf('shop', { filters: [{ type: 'basic-auth', users: 'staff' }] }), { author: 'team' });
  expect([undone('admin'), undone('team')]).toEqual([['shop'], []]);
});

it('names a deleted app that a rollback brings back, without asking for a decision', () => {
  const log = new AppLog();
  const { revision } = log.apply([appOf('shop'), appOf('blog')]);
  log.delete('shop');
  const undone = undoneByRollback(log.state, readRollback(log.state, { revision })!, revision, 'admin');
  expect(undone).toEqual([{ name: 'shop', effects: [expect.stringContaining('--keep-apps')], needsDecision: false }]);
});
