/** Checks that the differences in the import report are true, by observing each in the original and in the import. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { has } from '../tools.ts';
import { sendRaw } from './raw-requests.ts';
import { SideBySide } from './side-by-side.ts';

/**
 * The lines of rules and requests are separated by ` | `, and requests by ` && `. A request is a target and headers.
 * `before` is in the last response of the original only, and `after` in that of the import only.
 */
type Row = readonly [remark: string, rules: string, requests: string, before: string | RegExp, after: string | RegExp];

const [SERVED, DENIED, MISSING] = ['1.1 200', '1.1 403', '1.1 404'];
const without = (header: string): RegExp => new RegExp(`^HTTP(?!.*\n${header}:)`, 'is');
const copy = (sample: string): string => `http-request set-header A %[${sample}]`;
const deny = (test: string): string => `http-request deny if { ${test} }`;
const limit = (track: string): string =>
  `stick-table type string size 1k store http_req_rate(1h) | ${track} | ${deny('sc0_http_req_rate gt 1')}`;
const REDIRECT = 'http-request redirect location /a/x';
const LOCATION = 'replace-header Location ^/a/(.*) /b/\\1';
const COOKIE = 'http-response replace-header Set-Cookie';

// biome-ignore format: one row per line is easier to compare.
const HAPROXY: readonly Row[] = [
  ['not a random UUID', copy('uuid'), '/', /a=\w{8}-\w{4}-4/, /a=(?!\w{8}-\w{4}-4)\w/],
  ['is decoded', copy('urlp(a)'), '/?a=%41', 'a=%41', 'a=A'],
  ['first cookie', copy('req.cook(c)'), '/ | Cookie: c=1; c=2', 'a=2', 'a=1'],
  ['joined', copy('req.fhdr(b)'), '/ | B: 1 | B: 2', 'a=2', 'a=1, 2'],
  ['without decoding', copy('path,url_dec'), '/x%20y', 'a=/x y', 'a=/x%20y'],
  ['original case', copy('hdr(host),lower'), '/', 'a=site.test', 'a=Site.test'],
  ['lower case', copy('hdr(host),field(1,:)'), '/', 'a=Site.test', 'a=site.test'],
  ['its spellings', 'http-request del-header A-B', '/ | A_B: 1', 'a_b=1', 'a_b=undefined'],
  ['absolute URL', copy('url'), 'http://Site.test:81/x', 'a=http:', 'a=/x'],
  ['tested as one', deny('req.fhdr(b) -m str "1, 2"'), '/ | B: 1 | B: 2', SERVED, DENIED],
  ['as a space', deny('urlp(a),url_dec "a b"'), '/?a=a+b', SERVED, DENIED],
  ['Any port', deny('hdr(host),regsub(:80$,) -i site.test'), '/', SERVED, DENIED],
  ['ignores case', deny('path,lower -m reg ^/Admin'), '/Admin', SERVED, DENIED],
  ['without x-key', limit('http-request track-sc0 hdr(x-key)'), '/ && / && /', SERVED, /1\.1 4/],
  ['whatever their response', limit('http-response track-sc0 src if { status 404 }'), '/ && / && /', SERVED, /1\.1 4/],
  ['no longer has', 'http-response set-header A b if { path /a }', '/a', without('a'), /\na: b/i],
  ['scope `req`', 'http-request set-var(req.a) str(b) | http-response set-header A %[var(req.a)]', '/', 'a: \r', /\na: b/i],
  ['is empty', 'http-response set-header A %[var(txn.a)]', '/', 'a: \r', without('a')],
  ['also set on the redirects', `${REDIRECT} | http-response set-header A b`, '/', without('a'), /\na: b/i],
  ['also removed', `${REDIRECT} | http-response del-header Location`, '/', '/a/x', without('location')],
  ['whole segments', 'http-response replace-header Location ^/a(.*) /b\\1', '/ax', ': /bx', ': /ax'],
  ['whatever the status', `http-response ${LOCATION} if { status 301 }`, '/a/x', '/a/x', '/b/x'],
  ['not changed', `${REDIRECT} | http-after-response ${LOCATION}`, '/', '/b/x', '/a/x'],
  ['adds Secure', `${COOKIE} (.*) \\1;SameSite=None`, '/', 'c=1;SameSite=None\r', /c=1.*Secure/],
  ['the others', `${COOKIE} ^((?:(?!Secure).)*)$ \\1;Secure;HttpOnly`, '/', 'd=2; Secure\r', /d=2.*HttpOnly/],
];

const NGINX: readonly Row[] = [
  ['case-sensitive', 'types { text/x-log log; }', '/a.LOG', 'text/x-log', /content-type: (?!text\/x-log)/i],
  ['counts as absent', 'try_files /closed.html $uri =404;', '/none', SERVED, MISSING],
];

describe.skipIf(!has('haproxy') || !has('nginx'))('the differences in the import report', () => {
  let proxies: SideBySide;
  const backend = createServer(({ url, headers }, response) => {
    response.setHeader('location', url!.split('?')[0]!).setHeader('set-cookie', ['c=1', 'd=2; Secure']);
    response.end(['a', 'a_b'].map((name) => `${name}=${String(headers[name])}`).join('\n'));
  });
  beforeAll(async () => {
    await once(backend.listen(0, '127.0.0.1'), 'listening');
    proxies = await SideBySide.start();
    for (const name of ['a.LOG', 'closed.html']) proxies.scratch.file(name, name);
  });
  afterAll(async () => {
    backend.close().closeAllConnections();
    await proxies?.close();
  });

  async function expectDifference(file: string, source: string, [remark, , requests, original, imported]: Row) {
    const { before, after, findings } = await proxies.both(file, source, async (port) => {
      let response = '';
      for (const [target, ...headers] of requests.split(' && ').map((request) => request.split(' | '))) {
        const head = [`GET ${target} HTTP/1.1`, 'Host: Site.test:81', ...headers].join('\r\n');
        response = await sendRaw({ head, source: '127.0.0.1' }, port);
      }
      return response;
    });
    expect(findings.flatMap(({ outcome, messages }) => (outcome === 'different' ? messages : [])).join()).toContain(
      remark,
    );
    expect(before).toMatch(original);
    expect(after).toMatch(imported);
    expect(before).not.toMatch(imported);
    expect(after).not.toMatch(original);
  }

  it.each(HAPROXY)('are true for HAProxy: "%s", with %s', async (...row) => {
    const server = `server s 127.0.0.1:${(backend.address() as AddressInfo).port}`;
    const source = `listen a | mode http | bind 127.0.0.1:8080 | ${row[1]} | ${server}\n`;
    await expectDifference('difference.cfg', source.replaceAll(' | ', '\n  '), row);
  });

  it.each(NGINX)('are true for nginx: "%s", with %s', async (...row) => {
    const source = `events {} http { server { listen 127.0.0.1:8080; root DIR/; location / { ${row[1]} } } }`;
    await expectDifference('difference.conf', source, row);
  });
});
