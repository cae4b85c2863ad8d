/** Tests which apps of a set an author may prune. */
import { expect, it } from 'vitest';
import { VERSIONS_MAX_COUNT } from '../state/eviction.ts';
import { AppLog } from '../testing/app-log.ts';
import { appOf, warningsOf } from '../testing/samples.ts';

it('spares an app that somebody else has applied, also once their version is no longer stored', () => {
  const log = new AppLog();
  const admin = { set: 'sites', author: 'admin' };
  log.apply(appOf('blog'), { ...admin, author: 'team' });
  expect(log.apply(appOf('blog'), admin).apps).toMatchObject([{ change: 'unchanged' }]);
  for (let port = 2; port < 2 * VERSIONS_MAX_COUNT; port++)
    for (const name of ['blog', 'own']) log.apply(appOf(name, { backends: [`127.0.0.1:${port}`] }), admin);
  const result = log.apply(appOf('kept'), { ...admin, mayPrune: () => true, sameAuthor: true });
  expect(log.names).toEqual(['blog', 'kept']);
  expect(warningsOf(result)).toContain('team has applied it too; to delete it, run: flotilla delete app blog');
});
