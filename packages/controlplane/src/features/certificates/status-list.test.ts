/** Tests the list of certificates for provided ones, and when its ETag changes. */
import type { CertificateStatus } from '@flotilla/shared';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { type TestCommand, TestLog } from '../../state-machine/testing/log.ts';
import { StatusList } from './status-list.ts';

function start() {
  const log = new TestLog();
  log.join('n1');
  const list = new StatusList();
  onTestFinished(() => list.clear());
  const run = (command: TestCommand) => expect(log.run(command)).toMatchObject({ ok: true });
  const read = async () => {
    const { json, etag } = await list.read(() => log.state);
    return { etag, ...(JSON.parse(json.toString()) as { items: CertificateStatus[] }) };
  };
  return { run, read };
}

it('lists a provided certificate with its owner, and notices when its provider replaces it', async () => {
  const { run, read } = start();
  const provide = (value: object, fingerprint: string) => {
    const put = [{ kind: 'certificate', name: 'shop', object: 'Secret shop/tls', value, fingerprint } as const];
    run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  };
  provide(CERTIFICATE_ONE, '1');
  const owner = { provider: 'kubernetes', object: 'Secret shop/tls' };
  expect((await read()).items).toMatchObject([{ name: 'shop', names: ['one.example'], owner, usedBy: [] }]);
  provide(CERTIFICATE_TWO, '2');
  expect((await read()).items[0]!.names).toContain('two.example');
});

it('names the pools that use a CA bundle, and keeps its ETag until the content changes', async () => {
  const { run, read } = start();
  const putPool = (name: string, value: object) => run({ type: 'resource.put', kind: 'pool', name, value });
  run({ type: 'resource.put', kind: 'certificate', name: 'ca', value: { certPem: CERTIFICATE_ONE.certPem } });
  const { etag } = await read();
  putPool('api', {});
  expect((await read()).etag).toBe(etag);
  putPool('api', { upstream: { tls: { ca: 'ca' } } });
  const changed = await read();
  expect(changed.etag).not.toBe(etag);
  expect(changed.items).toMatchObject([{ kind: 'authority', usedBy: [{ kind: 'pool', name: 'api' }] }]);
});
