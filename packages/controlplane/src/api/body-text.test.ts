/** Sends request bodies in various character encodings and reads the stored values back. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';

const ADDRESS = '10.0.0.1:80';
const CITY = 'Zürich';
const JSON_TEXT = JSON.stringify({ address: ADDRESS, tags: { city: CITY } });
const YAML_TEXT = `pools:\n  - name: api\n    health: { protocol: none }\n    backends:\n      - id: b1\n        address: ${ADDRESS}\n        tags: { city: ${CITY} }\n`;
const BACKEND = '/v1/pools/api/backends/b1';

let cluster: TestCluster;
let node: TestNode;
beforeAll(async () => {
  cluster = new TestCluster({ seedConfig: { pools: [{ name: 'api', health: { protocol: 'none' }, backends: [] }] } });
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

const utf16 = (text: string, isSwapped = false): Buffer =>
  isSwapped ? Buffer.from(text, 'utf16le').swap16() : Buffer.from(text, 'utf16le');
const put = (path: string, body: Buffer, type: string) =>
  node.request(path, { method: 'PUT', headers: { 'content-type': type }, body });

it.each([
  ['UTF-8', Buffer.from(JSON_TEXT), ''],
  ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${JSON_TEXT}`), ''],
  ['UTF-16', utf16(`\uFEFF${JSON_TEXT}`), ''],
  ['UTF-16, big-endian', utf16(`\uFEFF${JSON_TEXT}`, true), ''],
  ['UTF-16 despite another charset in Content-Type', utf16(`\uFEFF${JSON_TEXT}`), '; charset=utf-8'],
  ['UTF-16 declared in Content-Type', utf16(JSON_TEXT), '; charset=utf-16'],
  ['big-endian UTF-16 declared in Content-Type', utf16(JSON_TEXT, true), '; Charset="UTF-16"'],
  ['a legacy code page declared in Content-Type', Buffer.from(JSON_TEXT, 'latin1'), '; charset=ISO-8859-1'],
])('decodes a JSON body in %s', async (_name, body, charset) => {
  await node.request(BACKEND, { method: 'DELETE' });
  expect((await put(BACKEND, body, `application/json${charset}`)).status).toBe(200);
  expect((await node.request(BACKEND)).body.tags).toEqual({ city: CITY });
});

it.each(['// note', '/* note */', '# note'])(
  'names the comment %j in JSON, and accepts it in YAML',
  async (comment) => {
    const body = Buffer.from(`{ "tags": { "url": "http://a/#b" },\n ${comment}\n "address": "${ADDRESS}" }`);
    expect((await put(BACKEND, body, 'application/json')).body.error.message).toContain('line 2 has a comment');
    expect((await put(BACKEND, body, 'application/yaml')).status).toBe(200);
  },
);

it.each(['{"a": "//",}', '{"a": http://b}', "{'a': '/*'}"])(
  'reports no comment in the invalid JSON %s',
  async (text) => {
    const { status, body } = await put(BACKEND, Buffer.from(text), 'application/json');
    expect([status, body.error.message]).toEqual([400, expect.not.stringContaining('comment')]);
  },
);

it('decodes a YAML body in UTF-16', async () => {
  await node.request(BACKEND, { method: 'DELETE' });
  expect((await put('/v1/config', utf16(`\uFEFF${YAML_TEXT}`), 'application/yaml')).status).toBe(200);
  expect((await node.request(BACKEND)).body.tags).toEqual({ city: CITY });
});

it.each([
  [
    'an undeclared legacy code page',
    Buffer.from(JSON_TEXT, 'latin1'),
    '',
    /^400 line 1 is not valid UTF-8 in the body$/,
  ],
  [
    'UTF-16 without a byte order mark or charset',
    utf16(JSON.stringify({ address: ADDRESS })),
    '',
    /^400 line 1 has NUL characters, like UTF-16/,
  ],
  ['truncated UTF-16', utf16(JSON_TEXT).subarray(0, -1), '; charset=utf-16', /^400 line 1 is not valid UTF-16/],
  ['an unknown charset', Buffer.from(JSON_TEXT), '; charset=klingon', /^415 .*"klingon" .* is not known/],
])('rejects a body in %s and explains why', async (_name, body, charset, expected) => {
  const before = (await node.request('/v1/config')).text;
  const response = await put(BACKEND, body, `application/json${charset}`);
  expect(`${response.status} ${response.body.error.message}`).toMatch(expected);
  expect(response.body.error.hint).toMatch(/UTF-8/);
  expect((await node.request('/v1/config')).text).toBe(before);
});
