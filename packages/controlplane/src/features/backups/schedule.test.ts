/** Tests the backups of a running node against a stub CA. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../testing/index.ts';
import { AcmeFixture } from '../acme/testing/fixture.ts';

it('writes a further backup after the key of an ACME account has changed', async () => {
  const acme = await AcmeFixture.start();
  onTestFinished(() => acme.close());
  acme.put();
  await acme.after();
  const backups = { directory: '', keepCount: 7, command: null };
  const cluster = new TestCluster({ clusterSecret: 'between us', clusterName: 'test', backups });
  onTestFinished(() => cluster.close());
  backups.directory = cluster.directory;
  const node = await cluster.startFrom(acme.log.state);
  const accountsIn = (serial: number): Promise<unknown> =>
    waitFor(`backup ${serial}`, () => {
      const name = readdirSync(cluster.directory).find((each) => each.includes(`-00000${serial}-`));
      return name !== undefined && JSON.parse(readFileSync(join(cluster.directory, name), 'utf8')).tables.acmeAccounts;
    });
  const before = await accountsIn(1);
  expect((await node.request('/v1/acme/key-changes', { method: 'POST' })).body.changed).toHaveLength(1);
  const after = await accountsIn(2);
  expect(after).not.toEqual(before);
  expect(after).toEqual((await node.request('/v1/backup?secrets=true')).body.tables.acmeAccounts);
});
