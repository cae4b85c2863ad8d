/** Tests reading configurations from files and directories: variables, certificate files and the locations of errors. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { checkDocument } from '@flotilla/node';
import { FlotillaError } from '@flotilla/shared';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runInThread } from '../testing/index.ts';
import { checkFile } from './check-file.ts';
import { ConfigSource, readConfigFiles } from './config-source.ts';
import { ownPath } from './locations.ts';

const { certPem, keyPem } = CERTIFICATE_ONE;

let directory = '';
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'flotilla-source-'))));
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

const load = (name: string, environment: NodeJS.ProcessEnv = {}) =>
  new ConfigSource(readConfigFiles(join(directory, name)), { expandEnv: true, environment });

async function errorsOf(work: () => unknown): Promise<string[]> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof FlotillaError)) throw error;
    return error.details.map(({ path, message }) => `${path}: ${message}`.replaceAll(`${directory}/`, ''));
  }
  return [];
}

function validate(name: string): Promise<string[]> {
  return errorsOf(() => {
    const source = load(name);
    return source.withLocations(checkDocument(source.document));
  });
}

describe('variables', () => {
  it.each(['a\npools: []', '"\'>|\\C #', 'ab$defgh$&$1', '${OTHER}', '007', ''])(
    'substitutes %j unchanged',
    (value) => {
      write({ 'a.yaml': '# ${UNSET}\nx-unused: ${UNSET}\nsecrets:\n  - value: ${A} # ${UNSET}' });
      expect(load('a.yaml', { A: value }).document).toMatchObject({ secrets: [{ value }] });
    },
  );

  it('supports defaults and the escape, and leaves other dollar signs and keys alone', () => {
    write({ 'a.yaml': '${A}: ${A:-x} ${EMPTY:-y} ${UNSET:-http://z:1} $${A} $A $$ $2b$10$OMZ' });
    expect(load('a.yaml', { A: 'a', EMPTY: '' }).document).toEqual({ '${A}': 'a y http://z:1 ${A} $A $$ $2b$10$OMZ' });
  });

  it('reports all missing and malformed variables, without parts of secrets', async () => {
    write({ 'a.yaml': 'a: ${constructor}\nb: ${A:-${B:-}}\nsecrets:\n  - value: pa${hunter2}ss\n  - value: ${KEY}' });
    expect(await errorsOf(() => load('a.yaml'))).toEqual([
      'a.yaml:1:1: a: uses the variable constructor, which is not set',
      expect.stringContaining('a.yaml:2:1: b: has an invalid variable'),
      'a.yaml:4:5: secrets[0].value: uses a variable that is not set',
      'a.yaml:5:5: secrets[1].value: uses the variable KEY, which is not set',
    ]);
  });

  it('explains that a variable in a flow map needs quotes', async () => {
    write({ 'a.yaml': 'listeners:\n  - { port: ${PORT} }' });
    expect(await validate('a.yaml')).toEqual([expect.stringMatching(/^a.yaml:2:\d+: invalid YAML: .*needs quotes/)]);
  });
});

describe('certificate files', () => {
  it('reads them relative to the configuration, and keeps the key of a combined file out of certPem', () => {
    const text = 'certificates: [{ certFile: ../both.pem, keyFile: ../both.pem }]';
    write({ 'conf/a.yaml': text, 'both.pem': `${keyPem.trim()}\n${certPem}` });
    for (const name of ['conf', 'conf/a.yaml'])
      expect(load(name).document).toEqual({ certificates: [{ certPem, keyPem: `${keyPem.trim()}\n${certPem}` }] });
  });

  it.each([
    ['certFile: none.pem', 'certFile: cannot read none.pem: ENOENT'],
    ['certFile: both.pem', 'certFile: both.pem also contains a private key'],
    ['certFile: cert.pem, keyFile: empty.pem', 'keyFile: empty.pem has no private key'],
    ['certFile: cert.pem, certPem: a', 'certFile: cannot be combined with certPem'],
    ['certFile: broken.pem', 'a.yaml:1:27: certificates[0].certFile: certificate 1 of 1 cannot be read'],
    [`certFile: cert.pem, keyFile: ${JSON.stringify(keyPem)}`, 'keyFile: must be the name of a file'],
  ])('reports an unusable file (case %#)', async (fields, message) => {
    write({ 'a.yaml': `certificates: [{ name: a, ${fields} }]`, 'empty.pem': '', 'cert.pem': certPem });
    write({ 'both.pem': certPem + keyPem, 'broken.pem': certPem.replace('MII', 'AAA') });
    expect(await validate('a.yaml')).toEqual([expect.stringContaining(message)]);
  });
});

describe('directories', () => {
  it('combines files in order, and reads those of a Kubernetes volume once', () => {
    write({
      'b.yml': 'x-a: 1\npools: [{ name: b }]\nsettings: { viaName: b }',
      'c.json': '{ "x-a": 2, "settings": { "readyWithoutQuorum": false } }',
      'd.yaml': '# disabled',
      '..data/a.yaml': 'pools: [{ name: a }]',
      '.#b.yml': '[',
      'b.yml~': '[',
    });
    symlinkSync('..data/a.yaml', join(directory, 'a.yaml'));
    expect(load('.').document).toMatchObject({
      pools: [{ name: 'a' }, { name: 'b' }],
      settings: { viaName: 'b', readyWithoutQuorum: false },
    });
  });

  it('reports a duplicate name or setting with both locations', async () => {
    write({ 'a.yaml': 'pools:\n  - name: one\n  - name: two', 'b.yaml': '\n\npools: [{ name: two }]' });
    expect(await validate('.')).toEqual([
      'b.yaml:3:11: pools[0].name: "two" is already the name of pools[1] (a.yaml:3:5)',
    ]);
    write({ 'a.yaml': 'settings: { viaName: a }', 'b.yaml': 'settings:\n  viaName: b' });
    expect(await validate('.')).toEqual(['b.yaml:2:3: settings.viaName: is already set in a.yaml:1:13']);
  });

  it('refuses a directory without content, which would delete everything', async () => {
    write({ 'conf/a.yaml': '' });
    expect(await validate('conf')).toEqual([expect.stringContaining('conf: has no .yaml')]);
    write({ 'conf/a.yaml': 'x-a: 1' });
    expect(await validate('conf')).toEqual([expect.stringContaining('is empty')]);
  });
});

describe('locations', () => {
  it.each([
    ['x-h: &h\n  port: 0\npools:\n  - name: a\n    health: { <<: *h }', '2:3: pools[0].health.port'],
    ['pools:\r\n  - name: a\r\n    backends:\r\n      - a:1\r\n      - "a"', '5:9: pools[0].backends[1].address'],
    ['pools:\n  - name: a\n    health:\n      expectStatus: 99', '4:7: pools[0].health.expectStatus[0]'],
    ['pools:\n  - name: a\n  - failOpen: true', '3:5: pools[1].name'],
    ['{\n\t"pools": [{"name": "a", "backends": [{"address": "a:1",\n\t"tags": {"a.b": 1}}]}]}', '3:11: pools[0]'],
    ['a["\\q"]: 1', '1:1: a['],
    ['pools: []\n---\npools: []', '2:1: invalid YAML: Only one document'],
    ['secrets:\n  - value: *hunter2', '2:12: invalid YAML: This alias has no anchor'],
  ])('finds the error in %j', async (text, location) => {
    write({ 'a.yaml': text });
    const errors = await validate('a.yaml');
    expect(errors).toEqual([expect.stringContaining(`a.yaml:${location}`)]);
    expect(errors[0]).not.toContain('hunter2');
  });

  it('maps a path in a merged document to the item with the same name', () => {
    const [merged, own] = [{ pools: [{ name: 'theirs' }, { name: 'mine' }] }, { pools: [{ name: 'mine' }] }];
    expect([0, 1].map((at) => ownPath(`pools[${at}].health`, merged, own))).toEqual([null, 'pools[0].health']);
  });
});

it.each(['pools: [', '', '- a'])(
  'exits with 1 from apply, and with 78 from diff and validate, for %j',
  async (text) => {
    write({ 'a.yaml': text });
    const codes: (number | null)[] = [];
    for (const command of ['apply', 'diff', 'validate']) {
      const args = [command, join(directory, 'a.yaml'), '--server', '127.0.0.1:9', '--retry-for', '0'];
      codes.push((await runInThread({ args, env: {} })).code);
    }
    expect(codes).toEqual([1, 78, 78]);
  },
);

it('checks node settings and the initial configuration that they name', async () => {
  const check = () => errorsOf(() => checkFile(readConfigFiles(join(directory, 'node.yaml')), null));
  write({ 'node.yaml': 'nodeId: n1\napi-listen: a\ndrainMs: soon' });
  expect(await check()).toEqual([
    'node.yaml:2:1: api-listen: unknown setting; did you mean apiListen?',
    expect.stringContaining('node.yaml:3:1: drainMs: '),
  ]);
  write({ 'node.yaml': `nodeId: n1\ninitialConfig: ${join(directory, 'a.yaml')}`, 'a.yaml': 'pools: []' });
  expect(await check()).toEqual([]);
  write({ 'a.yaml': 'certificates:\n  - certFile: a.pem' });
  expect(await check()).toContainEqual(
    expect.stringContaining('a.yaml:2:5: certificates[0].certFile: is read only by'),
  );
});

it('gives no location to a refusal that concerns an app', async () => {
  write({ 'cluster.yaml': 'pools: []\n' });
  for (const merge of [undefined, { merged: {}, own: {} }]) {
    const error = new FlotillaError('CONFLICT', 'refused', { details: [{ path: 'app intra', message: 'add a line' }] });
    const errors = await errorsOf(() => load('cluster.yaml').withLocations(Promise.reject(error), merge));
    expect(errors).toEqual(['app intra: add a line']);
  }
});
