/** Tests that each node has its own health for a Unix socket, and the validation of sockets and `healthPort`. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BackendHealth } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const directory = mkdtempSync(join(tmpdir(), 'sockets-'));
const inner = join(directory, 'inner');
const cluster = new TestCluster({ socketDirs: [directory] });
let first: TestNode;
let second: TestNode;

beforeAll(async () => {
  [first] = (await cluster.start(1)) as [TestNode];
  await first.whenReady();
  // The nodes share a file system, so their results differ only for links that leave the second node's directory.
  mkdirSync(inner);
  second = await cluster.join('n2', first, { socketDirs: [inner] });
  await second.whenReady();
});
afterAll(async () => {
  await cluster.close();
  rmSync(directory, { recursive: true });
});

const put = (path: string, body: object) => first.request(`/v1/${path}`, { method: 'PUT', body });
const health = async (pool: string): Promise<BackendHealth[]> =>
  (await first.request(`/v1/health?pool=${pool}`)).body.items;
const CHECK = { intervalMs: 60_000, timeoutMs: 30_000, observers: 'any' };
const avoided = ({ thread }: TestNode, name = 'app'): string =>
  thread.overlay.flatMap(({ pool, id }) => (pool === name ? [id] : [])).join();

it('takes a socket out of service only on the node whose checks or requests fail', async () => {
  await using stack = new AsyncDisposableStack();
  const backends = ['a', 'b'].map((id) => ({ id, address: `unix:${inner}/${id}.sock` }));
  for (const { id } of backends) {
    const server = stack.use(createServer((_, response) => response.end()));
    await once(server.listen(`${directory}/${id}.sock`), 'listening');
    symlinkSync(`${directory}/${id}.sock`, `${inner}/${id}.sock`);
  }
  const created = await put('pools/app', { health: CHECK, outlier: {}, backends });
  expect(created.status, created.text).toBe(200);
  await waitFor('different results', async () => {
    const results = (await health('app')).map(({ verdict, observers }) => [verdict, observers.map(({ ok }) => ok)]);
    return results.join() === 'up,true,false,up,true,false' && avoided(second) === 'a,b' && avoided(first) === '';
  });
  expect((await health('app'))[0]?.observers[1]?.detail).toContain('FLOTILLA_SOCKET_DIRS');
  expect(second.logLines.join()).toContain('FLOTILLA_SOCKET_DIRS');
  const { tables } = (await first.request('/v1/backup')).body;
  expect(JSON.stringify(tables.observers ?? [])).not.toMatch(/"suspectSinceMs":[1-9]/);
  await second.whenReady();

  for (const { id } of backends) first.thread.send({ type: 'outlier', pool: 'app', backend: id, consecutiveErrors: 5 });
  await waitFor('the ejection of one socket', () => avoided(first) === 'a');
  expect((await health('app')).map(({ verdict }) => verdict)).toEqual(['up', 'up']);
});

it('checks the healthPort of a backend, and starts again if it changes', async () => {
  await using server = createServer((_, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await using failing = createServer((_, response) => response.writeHead(503).end());
  await once(failing.listen(0, '127.0.0.1'), 'listening');
  const [good, bad] = [server, failing].map((started) => (started.address() as AddressInfo).port);
  const backend = { id: 'a', address: `127.0.0.1:${bad}` };
  await put('pools/db', { health: { intervalMs: 60_000, port: bad }, backends: [backend] });
  await waitFor('down', async () => (await health('db'))[0]?.verdict === 'down');
  await put('pools/db/backends/a', { ...backend, healthPort: good });
  await waitFor('up', async () => (await health('db'))[0]?.verdict === 'up');
});

it('rejects invalid paths, and sockets in pools that need IP addresses', async () => {
  await put('pools/dns', {});
  await put('listeners/dns', { port: 5353, protocol: 'udp', routes: [{ pool: 'dns' }] });
  const address = `unix:${inner}/a.sock`;
  for (const [backend, message] of [
    [{ address: 'unix:a.sock' }, 'absolute path'],
    [{ address: `unix:${inner}/x/../a.sock` }, 'empty segments'],
    [{ address: `unix:${inner}/${'ä'.repeat(54)}` }, 'at most 107'],
    [{ address, healthPort: 1 }, 'has no ports'],
    [{ address }, 'for UDP'],
  ] as const) {
    expect((await put('pools/dns/backends/a', backend)).text).toContain(message);
    expect((await put('pools/dns', { backends: [{ id: 'a', ...backend }] })).text).toContain(message);
  }
});

it.each(['edit', 'restart'])('keeps a socket out of service until healthyAfter is reached: %s', async (name) => {
  const path = `${inner}/${name}.sock`;
  const target = `${directory}/${name}.sock`;
  await using outside = createServer((_, response) => response.end());
  await once(outside.listen(target), 'listening');
  // A slow restart drops the node's results, so in that case the socket is down on both nodes.
  symlinkSync(name === 'edit' ? target : `${inner}/missing.sock`, path);
  const backends = [{ id: name, address: `unix:${path}` }];
  const check = { ...CHECK, healthyAfter: 5 };
  await put(`pools/${name}`, { health: check, backends });
  const results = async () => (await health(name))[0]?.observers.map(({ ok }) => ok).join();
  await waitFor('both results', async () => (await results()) === `${name === 'edit'},false`);

  rmSync(path);
  let passCount = 0;
  await using inside = createServer((_, response) => response.end(() => passCount++));
  await once(inside.listen(path), 'listening');
  if (name === 'edit') await put(`pools/${name}`, { health: { ...check, path: '/other' }, backends });
  else second = await cluster.restart(second);
  await waitFor('a pass', () => passCount >= (name === 'edit' ? 2 : 1));
  // An overlay that names this missing socket was computed after the pass.
  const marker = { id: `${name}-marker`, address: `unix:${inner}/missing.sock` };
  await waitFor('the write', async () => (await put(`pools/${name}/backends/${marker.id}`, marker)).status === 200);
  await waitFor('a new overlay', () => avoided(second, name).includes(marker.id));
  expect(avoided(second, name).split(',')).toContain(name);
});
