/**
 * Runs the sessions of PHP and Express through a node and through HAProxy, both with their default cookies: a restart, an
 * outage of all servers, and in Chromium the cross-site POST of a single sign-on.
 */
import { mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { startHttpBackend, TestAuthority } from '@flotilla/dataplane/testing';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { hasBrowser, openBrowser } from '../harness/browser.ts';
import { Edge, shareNode } from './edge.ts';
import { hasNodeFrameworks } from './frameworks/applications.ts';
import { ExternalServer, has, Scratch } from './tools.ts';

const VISITORS_COUNT = 4;
const HEALTH = { protocol: 'tcp', intervalMs: 500, timeoutMs: 500 };

/** Each application counts the visits of a session, and replaces a session that it does not know. */
const PHP = `<?php
session_start(['use_strict_mode' => true, 'cookie_samesite' => 'None', 'cookie_secure' => true]);
echo $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;`;
const express = (module: string): string => `
const fs = require('node:fs');
const [port, directory] = process.argv.slice(2);
require(${JSON.stringify(module)})()
  .use(({ headers }, response) => {
    let id = /sid=([\\w-]+)/.exec(headers.cookie)?.[1];
    if (!fs.existsSync(directory + '/' + id)) response.cookie('sid', (id = crypto.randomUUID()), { sameSite: 'none', secure: true });
    fs.appendFileSync(directory + '/' + id, '.');
    response.send(String(fs.statSync(directory + '/' + id).size));
  })
  .listen(Number(port), '127.0.0.1');`;

const scratch = new Scratch();
afterAll(() => scratch.remove());
shareNode();

type Command = (port: number, directory: string) => [program: string, args: string[]];

const phpCommand: Command = (port, directory) => [
  'php',
  ['-d', `session.save_path=${directory}`, '-S', `127.0.0.1:${port}`, scratch.file('index.php', PHP)],
];
const expressCommand: Command = (port, directory) => {
  const module = createRequire(join(import.meta.dirname, 'frameworks/')).resolve('express');
  return [process.execPath, [scratch.file('express.cjs', express(module)), String(port), directory]];
};

/** Starts a server whose sessions are in files of its own, so that they survive its restart. */
async function startServer(command: Command, port: number) {
  const directory = join(scratch.directory, String(port));
  mkdirSync(directory, { recursive: true });
  const launch = () => ExternalServer.start(...command(port, directory), [port]);
  let process = await launch();
  onTestFinished(() => process.end());
  return { stop: () => process.end(), start: async () => void (process = await launch()) };
}

/** Starts two servers and a backup, behind both balancers. Each balancer has a plain port and one with TLS. */
async function startSite(command: Command) {
  const [first = 0, second = 0, plain = 0, secure = 0] = await freePorts(4);
  const servers = [await startServer(command, first), await startServer(command, second)] as const;
  const backup = await startHttpBackend('back soon');
  onTestFinished(() => backup.close());
  const site = await (await TestAuthority.create()).issue('localhost');
  const configuration = `defaults
  mode http
  timeout client 30s
  timeout connect 5s
  timeout server 30s
listen web
  bind 127.0.0.1:${plain}
  bind 127.0.0.1:${secure} ssl crt ${scratch.file('site.pem', site.certPem + '\n' + site.keyPem)}
  cookie SERVER insert indirect nocache
  server b1 127.0.0.1:${first} cookie b1
  server b2 127.0.0.1:${second} cookie b2
`;
  const haproxy = await ExternalServer.start('haproxy', ['-db', '-f', scratch.file('web.cfg', configuration)], [plain]);
  onTestFinished(() => haproxy.end());
  const backends = [first, second, backup.port].map((port, at) => ({
    id: `b${at + 1}`,
    address: `127.0.0.1:${port}`,
    priority: Number(port === backup.port),
  }));
  const edge = await Edge.start({
    listeners: { plain: { protocol: 'http' }, secure: { protocol: 'https', tls: { certificates: ['site'] } } },
    pools: { app: { ports: [], pool: { backends, health: HEALTH, affinity: { type: 'cookie' } } } },
    certificates: [{ name: 'site', ...site }],
  });
  onTestFinished(() => edge[Symbol.asyncDispose]());
  const untilVerdicts = (expected: string) =>
    waitFor(`the verdicts ${expected}`, async () => {
      const { items } = (await edge.node.call('GET', '/v1/health?pool=app')).body;
      return items.map(({ verdict }: { verdict: string }) => verdict).join(' ') === expected;
    });
  await untilVerdicts('up up up');
  const flotilla = { plain: edge.port('plain'), secure: edge.port('secure') };
  return { servers, untilVerdicts, flotilla, haproxy: { plain, secure } };
}

/** Returns a function that sends one request for each of some visitors, and lists the texts that they get. */
async function logIn(port: number): Promise<() => Promise<string[]>> {
  const visit = async (jar: Map<string, string>): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/`, { headers: { cookie: [...jar.values()].join('; ') } });
    for (const line of response.headers.getSetCookie()) jar.set(line.split('=')[0]!, line.split(';')[0]!);
    return response.text();
  };
  const jars = Array.from({ length: VISITORS_COUNT }, () => new Map<string, string>());
  for (const jar of jars) expect(await visit(jar)).toBe('1');
  return () => Promise.all(jars.map(visit));
}

const loggedOutCount = (texts: readonly string[]): number => texts.filter((text) => !(Number(text) > 1)).length;

// Node.js can take longer to start on a busy machine than either balancer waits.
it.runIf(has('haproxy') && has('php'))(
  'keeps the sessions of PHP through the restart of a server, as with HAProxy',
  async () => {
    const { servers, flotilla, haproxy, untilVerdicts } = await startSite(phpCommand);
    const visits = [await logIn(flotilla.plain), await logIn(haproxy.plain)];
    await servers[0].stop();
    const results = Promise.all(visits.map((visit) => visit()));
    await untilVerdicts('down up up');
    await servers[0].start();
    expect((await results).map(loggedOutCount)).toEqual([0, 0]);
  },
);

describe.skipIf(!has('haproxy')).for([
  ['PHP', phpCommand, has('php')],
  ['Express', expressCommand, hasNodeFrameworks()],
] as const)('the sessions of %s', ([, command, isInstalled]) => {
  it.runIf(isInstalled)('survive an outage from which the servers return one by one', async () => {
    const { servers, flotilla, untilVerdicts } = await startSite(command);
    const visit = await logIn(flotilla.plain);
    await Promise.all(servers.map((server) => server.stop()));
    await untilVerdicts('down down up');
    expect(new Set(await visit())).toEqual(new Set(['back soon']));
    await servers[0].start();
    await untilVerdicts('up down up');
    const visitAsNew = async () => (await fetch(`http://127.0.0.1:${flotilla.plain}/`)).text();
    await waitFor('a new visitor to be served', async () => (await visitAsNew()) === '1');
    expect(new Set(await visit())).toEqual(new Set(['2', 'back soon']));
    await servers[1].start();
    await untilVerdicts('up up up');
    expect(loggedOutCount(await visit())).toBe(0);
  });

  it.runIf(isInstalled && hasBrowser)('get the cross-site POST of a single sign-on, as with HAProxy', async () => {
    const { flotilla, haproxy } = await startSite(command);
    const provider = await startHttpBackend('provider', ({ url = '' }, response) => {
      response.setHeader('content-type', 'text/html');
      response.end(
        `<form method="post" action="https://localhost:${url.slice(1)}/return"><button>Log in</button></form>`,
      );
    });
    onTestFinished(() => provider.close());
    const browser = await openBrowser();
    onTestFinished(() => browser.close());
    for (const { secure } of [flotilla, haproxy]) {
      await browser.context.clearCookies();
      const { page } = await browser.open(`https://localhost:${secure}/`);
      // Without the cookie, round-robin would send one of two such requests to the other server.
      for (let round = 0; round < 2; round++) {
        await page.goto(`http://127.0.0.1:${provider.port}/${secure}`);
        const [response] = await Promise.all([page.waitForResponse(/return$/), page.click('button')]);
        expect((await response.request().allHeaders())['cookie']).toMatch(/FLOTILLA=|SERVER=/);
        expect(Number(await response.text())).toBeGreaterThan(1 + round);
      }
      expect(new Set((await browser.context.cookies()).map(({ expires }) => expires))).toEqual(new Set([-1]));
    }
  });
});
