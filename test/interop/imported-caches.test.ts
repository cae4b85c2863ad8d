/** Checks that an imported cache gives a visitor another's response only if the real HAProxy or nginx does so too. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sendRaw } from './import/raw-requests.ts';
import { shareNodeWithFiles, SideBySide } from './import/side-by-side.ts';
import { has } from './tools.ts';

const VISITORS = ['X-Nothing: 1', 'Cookie: id=1', 'Cookie: other=1', 'Authorization: Bearer a', 'X-Preview: 1'];
const RESPONSES: readonly Record<string, string>[] = [
  {},
  { 'cache-control': 'max-age=60' },
  { 'cache-control': 'public, max-age=60' },
  { 'cache-control': 's-maxage=60' },
  { 'cache-control': 'private, max-age=60' },
  { 'cache-control': 'public, max-age=0', etag: '"a"' },
  { 'cache-control': 'public, max-age=60', 'set-cookie': 'id=2' },
];
/** Each case has a URL of its own, which two visitors request in turn. */
const CASES = RESPONSES.flatMap((_, kind) =>
  VISITORS.flatMap((first) => VISITORS.map((second) => ({ kind, first, second }))),
);

shareNodeWithFiles();

describe.skipIf(!has('haproxy') || !has('nginx'))('imported caches', () => {
  let proxies: SideBySide;
  let count = 0;
  const backend = createServer(({ url }, response) => {
    const body = `response ${++count}.`;
    response.writeHead(200, { ...RESPONSES[Number(url!.split('/')[1])], 'content-length': body.length }).end(body);
  });
  const address = (): string => `127.0.0.1:${(backend.address() as AddressInfo).port}`;
  beforeAll(async () => {
    await once(backend.listen(0, '127.0.0.1'), 'listening');
    proxies = await SideBySide.start();
  });
  afterAll(async () => {
    backend.close().closeAllConnections();
    await proxies?.close();
  });

  /** Returns the cases in which the second visitor gets the response of the first. */
  async function sharedCases(port: number): Promise<string[]> {
    const shared: string[] = [];
    for (const { kind, first, second } of CASES) {
      const line = `GET /${kind}/${count} HTTP/1.1\r\nHost: site.test`;
      const visit = async (header: string): Promise<string> =>
        /response \d+\./.exec(await sendRaw({ head: `${line}\r\n${header}`, source: '127.0.0.1' }, port))![0];
      if ((await visit(first)) === (await visit(second)))
        shared.push(`${JSON.stringify(RESPONSES[kind])} for ${first}, then ${second}`);
    }
    return shared;
  }

  async function expectNoMoreSharing(file: string, source: string): Promise<void> {
    const { before, after } = await proxies.both(file, source, sharedCases);
    expect(after.filter((shared) => !before.includes(shared))).toEqual([]);
    expect(after).not.toEqual([]);
  }

  it('shares no more after an import than HAProxy', async () => {
    const source = `cache pages | total-max-size 4 | listen a | mode http | bind 127.0.0.1:8080
      http-request cache-use pages | http-response cache-store pages | server s ${address()}\n`;
    await expectNoMoreSharing('cache.cfg', source.replaceAll(' | ', '\n  '));
  });

  it.each([
    'proxy_cache_valid 1m; proxy_hide_header Set-Cookie;',
    'proxy_cache_bypass $cookie_id $http_authorization; proxy_no_cache $http_x_preview;',
    'if ($http_x_preview) { set $skip 1; } proxy_cache_bypass $skip; proxy_no_cache $skip;',
  ])('shares no more after an import than nginx with %s', async (rules) => {
    const source = `events {} http {
      proxy_cache_path DIR/cache-${count}x keys_zone=pages:1m; map $cookie_id $skip { "" 0; default 1; }
      server { listen 127.0.0.1:8080; location / { proxy_cache pages; ${rules} proxy_pass http://${address()}; } } }`;
    await expectNoMoreSharing('cache.conf', source);
  });
});
