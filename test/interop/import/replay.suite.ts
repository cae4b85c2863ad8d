/** Replays logs that the real HAProxy has written. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runInThread } from '@flotilla/cli/testing';
import { has } from '../tools.ts';
import { CASES, SideBySide } from './side-by-side.ts';

const HOST = 'capture request header Host len 64';
const HTTPLOG = 'option httplog';
/** Ports, hosts and headers are drawn at random, so with only one request for each path, a seed can miss a whole frontend. */
const REQUESTS_COUNT = 120;

describe.skipIf(!has('haproxy'))('flotilla import --replay', () => {
  let proxies: SideBySide;
  beforeAll(async () => {
    proxies = await SideBySide.start();
  });
  afterAll(() => proxies?.close());

  /** Adds the lines to each frontend of a case, and logs generated requests. */
  async function record(name: string, lines: readonly string[], logOptions = 'format raw') {
    const logging = [`log stdout ${logOptions} local0`, ...lines].join('\n');
    const source = readFileSync(join(CASES, name), 'utf8').replace(/^frontend .*/gm, (head) => `${head}\n${logging}`);
    // HAProxy drops a log line if another thread is writing to stdout.
    const { path, probes } = proxies.prepare('logged.cfg', `global\n  nbthread 1\n${source}`, REQUESTS_COUNT);
    // Flotilla normalizes unusual spellings on purpose, and a replay would report those as differences.
    const plain = probes.filter(({ usual }) => usual === undefined);
    const { seen, output } = await proxies.runOriginal(path, plain);
    return { path, seen, log: proxies.scratch.file('access.log', output) };
  }

  async function replay({ path, log }: { path: string; log: string }) {
    const result = await runInThread({ args: ['import', '--replay', log, path], env: {} });
    const [same, different, unknown] = /(\d+) same, (\d+) different, (\d+) cannot/.exec(result.stdout)?.slice(1) ?? [];
    return { ...result, same: Number(same), different: Number(different), unknown: Number(unknown) };
  }

  it.each([
    ['httplog', 'rule-order.cfg', [HTTPLOG], 'format raw'],
    [
      'httplog with a syslog prefix',
      'acl-forms.cfg',
      [HTTPLOG, 'capture request header Referer len 9', HOST],
      'format rfc3164',
    ],
    [
      'httpslog',
      'redirects.cfg',
      ['option httpslog', HOST, 'capture response header X-Powered-By len 9'],
      'format rfc5424',
    ],
    ['CLF', 'maps.cfg', ['option httplog clf', HOST], 'format short'],
    [
      'http-request capture',
      'authentication.cfg',
      [HTTPLOG, 'http-request capture req.hdr(host) len 64'],
      'format raw',
    ],
    [
      'JSON',
      'acl-forms.cfg',
      [HOST, `log-format '{"to":"%b/%s","status":%ST,"method":"%HM","uri":%{+Q}HU,"host":"%[capture.req.hdr(0)]"}'`],
      'format raw',
    ],
  ])('finds no difference for an unchanged configuration: %s', async (_, name, lines, logOptions) => {
    const recorded = await record(name, lines, logOptions);
    const result = await replay(recorded);
    expect(result, result.stdout).toMatchObject({ code: 0, different: 0, unknown: 0 });
    expect(result.same).toBe(recorded.seen.length);
  });

  it('counts the requests that a changed rule sends to another pool or no longer denies, from a gzip file', async () => {
    const { path, log, seen } = await record('rule-order.cfg', [HTTPLOG]);
    const changed = readFileSync(path, 'utf8').replace('use_backend api', 'use_backend static');
    writeFileSync(path, changed.replace('http-request deny if { path_beg /private }', ''));
    writeFileSync(log, gzipSync(readFileSync(log)));
    const { code, stdout, different } = await replay({ path, log });
    const moved = seen.filter(({ pool }) => pool === '9001').length;
    expect(stdout).toContain(` ${moved}  web: backend api -> pool static\n`);
    expect(stdout).toContain('web: status 403 -> pool site\n');
    expect(different).toBe(moved + seen.filter(({ status }) => status === '403').length);
    expect(code).toBe(1);
  });

  it.each([
    ['no Host', 'acl-forms.cfg', [HTTPLOG], 'format raw', 'capture request header host'],
    [
      'a Host that is cut off',
      'acl-forms.cfg',
      [HTTPLOG, 'capture request header Host len 6'],
      'format raw',
      'header host',
    ],
    ['lines that are cut off', 'rule-order.cfg', [HTTPLOG], 'len 110 format raw', 'the whole path'],
    ['no cookies', 'request-parts.cfg', [HTTPLOG], 'format raw', 'capture request header'],
    ['no server name', 'server-names.cfg', ['option tcplog'], 'format raw', 'the server name'],
  ])('reports what it cannot tell instead of a difference: %s', async (...row) => {
    const [, name, lines, logOptions, advice] = row;
    const { stdout, different } = await replay(await record(name, lines, logOptions));
    expect(different, stdout).toBe(0);
    expect(stdout).toContain(advice);
  });

  it('explains a log that is missing, damaged or without requests', async () => {
    const { path } = proxies.prepare('logged.cfg', readFileSync(join(CASES, 'rule-order.cfg'), 'utf8'), 0);
    const log = join(proxies.scratch.directory, 'bad.log');
    expect(await replay({ path, log })).toMatchObject({ code: 1, stderr: expect.stringContaining('ENOENT') });
    writeFileSync(log, gzipSync('text\n').subarray(0, 12));
    expect((await replay({ path, log })).stderr).toContain('unexpected end of file');
    writeFileSync(log, 'Connect from 127.0.0.1:1 to 127.0.0.1:80 (web/HTTP)\n');
    expect(await replay({ path, log })).toMatchObject({ code: 1, stderr: expect.stringContaining('option httplog') });
  });
});
