/** Tests secrets through the API of one node: confidentiality, references, rotation, limits and feature levels. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { SECRET_MAX_BYTES } from '@flotilla/shared/schema';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { withoutSecrets } from '../../recovery/without-secrets.ts';
import { Keyring } from '../../secrets/keyring.ts';
import { sealDraft } from '../../secrets/seal-draft.ts';
import { type Backup, captureBackup, restoreBackup } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';
import { checkDocument } from './check-document.ts';
import { planConfigCommand } from './state/config-commands.ts';

const [FIRST, SECOND] = ['01'.repeat(32), '02'.repeat(32)];
const MARK = 'Zq8xW3confidential';

let cluster: TestCluster;
let node: TestNode;

async function startCluster(): Promise<void> {
  cluster = new TestCluster({ keys: [FIRST] });
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
}

beforeAll(startCluster);
afterAll(() => cluster.close());
beforeEach(() => put('/v1/config', {}));

const put = (path: string, body: unknown) => node.request(path, { method: 'PUT', body });
const set = (name: string, value: string) => put(`/v1/secrets/${name}`, { value });
const served = () => node.thread.snapshot?.secrets;
const keyring = (...keys: string[]) => new Keyring({ keys, clusterSecret: '', clusterName: 'test' });

async function restart(keys: string[]): Promise<void> {
  node = await cluster.restart(node, { keys });
  await waitFor('the state', async () => (await node.request('/v1/secrets')).status === 200 && served() !== undefined);
}

function onDisk(): string {
  const entries = readdirSync(node.settings.dataDir, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return files.map((entry) => readFileSync(join(entry.parentPath, entry.name), 'latin1')).join('');
}

it('passes secrets to the proxy threads without exposing them in responses or on disk', async () => {
  const value = `${MARK}\r\nzwölf\0\n${CERTIFICATE_ONE.keyPem}`;
  const added = await set('one', `${MARK}-old`);
  const preview = await put('/v1/config?dryRun=true', { secrets: [{ name: 'two', value }] });
  const changed = await set('one', value);
  expect(served()).toEqual({ one: value });
  expect((await set('one', value)).body.changed).toBe(false);
  const responses = [added, preview, changed];
  const history = [added, changed].map(({ body }) => `config/history/${body.revision}`);
  for (const path of ['config', 'secrets', 'secrets/one', 'config/history', ...history, 'audit', 'events', 'backup']) {
    responses.push(await node.request(`/v1/${path}`));
    expect(responses.at(-1)?.status, path).toBe(200);
  }
  for (const { text } of responses) expect(text).not.toMatch(new RegExp(`${MARK}|SEALED`));
  expect((await node.request('/v1/secrets/one')).body).toEqual({ name: 'one', value: '(kept)' });
  expect((await node.request(`/v1/${history[1]}`)).body.diff.changes).toEqual([
    { path: 'secrets.one.value', kind: 'changed' },
  ]);
  expect((await node.request('/v1/backup')).body.keysLeftOut).toBe(1);
  expect((await node.request('/v1/backup?secrets=true')).text).not.toContain(MARK);
  expect([onDisk().includes('SEALED SECRET'), onDisk().includes(MARK)]).toEqual([true, false]);
});

it.each<[string, unknown]>([
  ['secrets/one', { value: [MARK] }],
  ['secrets/one', { valeu: MARK }],
  ['secrets/one', { name: MARK, value: 'one' }],
  ['config', { secrets: { one: MARK } }],
  ['config', { secrets: [MARK] }],
  ['config', { secrets: MARK }],
  ['config', { secrets: [{ value: MARK }] }],
  ['config', { secerts: [{ name: 'one', value: MARK }] }],
  ['config', { settings: { secrets: [{ name: 'one', text: MARK }] } }],
])('rejects a malformed secret without repeating or logging it: %s %j', async (path, body) => {
  const { status, text } = await put(`/v1/${path}`, body);
  expect([status, text.includes(MARK), onDisk().includes(MARK)], text).toEqual([422, false, false]);
});

it.each([`*${MARK}`, `"${MARK}\\q"`, `|${MARK}`, `a: ${MARK}`, `@${MARK}`, '12345678'])(
  'does not quote the value %s in a validation error',
  (value) => {
    const check = () => checkDocument(`secrets:\n  - name: one\n    value: ${value}\n`);
    expect(check).toThrow(
      expect.objectContaining({
        details: [{ path: expect.any(String), message: expect.not.stringMatching(/Zq8|345/) }],
      }),
    );
  },
);

it('validates secrets offline, and lists what needs a cluster', () => {
  const secrets = [
    { name: 'one', value: CERTIFICATE_ONE.keyPem },
    { name: 'two', value: '(kept)' },
  ];
  const { warnings, notChecked } = checkDocument(JSON.stringify({ secrets }));
  expect(warnings).toEqual([]);
  expect(notChecked).toContainEqual({ path: 'secrets[1].value', message: 'whether the cluster has secret "two"' });
});

it('keeps a secret that is written back, patched or restored, and never encrypts it twice', async () => {
  await set('one', MARK);
  const { config } = (await node.request('/v1/backup?secrets=true')).body;
  for (const response of [
    await put('/v1/config', (await node.request('/v1/config')).body),
    await put('/v1/config', config),
    await node.request('/v1/secrets/one', { method: 'PATCH', body: {} }),
  ])
    expect(response.body.changed, response.text).toBe(false);
  expect((await set('two', '(kept)')).text).toContain('there is no secret \\"two\\" to keep');
  expect((await set('two', config.secrets[0].value)).text).toContain('was not encrypted for secret two');
  await put('/v1/pools/api', {});
  expect(served()).toEqual({ one: MARK });
  await node.request('/v1/secrets/one', { method: 'DELETE' });
  expect(served()).toEqual({});
});

it('does not decrypt the private key of a certificate as a secret of the same name', () => {
  const disguised = keyring(FIRST).seal('site', MARK).replaceAll('PRIVATE KEY', 'SECRET');
  expect(keyring(FIRST).open('site', disguised, 'secret').ok).toBe(false);
});

it('refuses to store a secret unencrypted if the nodes use TLS', () => {
  const draft = { type: 'resource.put', kind: 'secret', name: 'one', value: { value: MARK } } as const;
  expect(() => sealDraft({ keyring: keyring(), required: true }, draft)).toThrow('a secret cannot be stored');
});

it('redacts unencrypted secrets in a printed log', () => {
  const secret = { name: 'one', value: MARK };
  const printed = [
    withoutSecrets({ v: 1, type: 'resource.put', kind: 'secret', name: 'one', value: secret }),
    withoutSecrets({ v: 1, type: 'resource.patch', kind: 'secret', name: 'one', patch: secret }),
    withoutSecrets({ v: 1, type: 'config.replace', document: { secrets: [secret] } }),
    withoutSecrets({ v: 1, type: 'config.replace', document: null }),
  ];
  expect(JSON.stringify(printed)).not.toContain(MARK);
});

it('keeps a rotated secret in a rollback and if an older file is applied again', async () => {
  const file = (value: string) => ({ secrets: [{ name: 'rotated', value }] });
  const { revision } = (await put('/v1/config', file('old'))).body;
  await set('rotated', 'new');
  const rollback = (body: object) =>
    node.request('/v1/config/rollback', { method: 'POST', body: { revision, ...body } });
  for (const body of [
    {},
    { keep: [] },
    { keep: ['states'] },
    { keep: ['apps'] },
    { exact: true, keep: ['certificates'] },
  ])
    expect((await rollback(body)).body.changed, JSON.stringify(body)).toBe(false);
  const warning = { path: 'secrets.rotated', message: expect.stringContaining('"exact": true') };
  for (const body of [{}, { keep: ['apps'] }]) expect((await rollback(body)).body.warnings).toEqual([warning]);
  expect((await rollback({ keep: ['certificates', 'states'] })).body.warnings).toBeUndefined();
  for (const query of ['keep=certificates', `keep=certificates&base=${revision}`]) {
    const preview = async (value: string) => (await put(`/v1/config?dryRun=true&${query}`, file(value))).body;
    expect(await preview('old')).toMatchObject({ changed: false, kept: ['secrets.rotated'] });
    expect(await preview('new')).toMatchObject({ changed: false, kept: [] });
    expect(await preview('(kept)')).toMatchObject({ changed: false, kept: [] });
    expect(await preview('edited')).toMatchObject({ changed: true, kept: [] });
  }
  await rollback({ exact: true });
  expect(served()).toEqual({ rotated: 'old' });
});

it('limits the size of a secret before encryption, and re-encrypts the largest one with a new key', async () => {
  // The other tests need the first key, and search the data directory.
  onTestFinished(() => cluster.close().then(startCluster));
  const largest = 'é'.repeat(SECRET_MAX_BYTES / 2);
  expect((await set('large', `${largest}x`)).text).toContain('must have at most 2097152 bytes, has 2097153');
  expect((await set('large', largest)).status).toBe(200);
  await restart([SECOND]);
  expect((await node.request('/ready')).text).toContain('cannot use secret large: its value is encrypted with key');
  expect(served()).toEqual({});
  await restart([SECOND, FIRST]);
  const reseal = async () => (await node.request('/v1/certificates/reseal', { method: 'POST' })).body.resealedSecrets;
  expect([await reseal(), await reseal()]).toEqual([['large'], []]);
  await restart([SECOND]);
  expect(served()?.['large'] === largest).toBe(true);
});

function stateWith(document: object) {
  const log = new TestLog();
  log.join('n1');
  const { revision } = log.run({ type: 'config.replace', document });
  return { log, revision };
}

it('rejects a filter whose secret is missing, and the deletion of what a filter uses', () => {
  const { log } = stateWith({
    pools: [{ name: 'used' }],
    secrets: ['used', 'free'].map((name) => ({ name, value: 'x' })),
  });
  const putListener = (secret: string) => {
    const filters = [{ type: 'plugin', name: 'x', secrets: [secret], pools: ['used'] }];
    const value = { port: 80, protocol: 'http', routes: [{ respond: { status: 200 }, filters }] };
    return log.run({ type: 'resource.put', kind: 'listener', name: 'web', value });
  };
  expect(putListener('absent')).toMatchObject({ details: [{ path: 'routes[0].filters[0].secrets[0]' }] });
  expect(putListener('used').ok).toBe(true);
  for (const kind of ['secret', 'pool'] as const)
    expect(log.run({ type: 'resource.delete', kind, name: 'used' })).toMatchObject({
      message: `${kind} used is in use`,
    });
  expect(log.run({ type: 'resource.delete', kind: 'secret', name: 'free' }).ok).toBe(true);
});

it('limits the number and the total size of secrets that are added one at a time', () => {
  const add = (count: number, value: string) => {
    const { log } = stateWith({ secrets: Array.from({ length: count }, (_, at) => ({ name: `s${at}`, value })) });
    return planConfigCommand(log.state, { v: 1, type: 'resource.put', kind: 'secret', name: 'more', value: { value } });
  };
  expect(add(1_000, 'x')).toMatchObject({ details: [{ message: 'must have at most 1000 items, has 1001' }] });
  expect(add(2, 'x'.repeat(2_700_000))).toMatchObject({ details: [{ message: expect.stringContaining('together') }] });
});

it('does not roll back to a secret whose value a backup has left out', () => {
  const { log, revision } = stateWith({ secrets: [{ name: 'one', value: MARK }] });
  log.run({ type: 'resource.delete', kind: 'secret', name: 'one' });
  const text = [...captureBackup(log.state, false)].join('');
  expect(text).not.toContain(MARK);
  const planned = planConfigCommand(restoreBackup(JSON.parse(text) as Backup, []), {
    v: 1,
    type: 'config.rollback',
    revision,
  });
  expect(planned).toMatchObject({ ok: false, details: [{ path: 'secrets[0].value' }] });
});
