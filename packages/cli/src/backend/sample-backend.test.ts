/** Tests the endpoints of the sample backend: echo, switchable failures, workers, delayed responses and generated bodies. */
import { createHash } from 'node:crypto';
import { request } from 'node:http';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type SampleBackend, startSampleBackend } from './index.ts';

let backend: SampleBackend;
let url = '';
beforeAll(async () => {
  backend = await startSampleBackend({ id: 'b7', host: '127.0.0.1', port: 0 });
  url = `http://127.0.0.1:${backend.port}`;
});
afterAll(() => backend.close());

it('echoes the method, path, headers and client address of a request', async () => {
  const response = await fetch(`${url}/some/where?x=1`, { method: 'DELETE', headers: { 'x-a': 'b' } });
  expect(response.status).toBe(200);
  const echo = (await response.json()) as Record<string, unknown>;
  expect(echo).toMatchObject({ backend: 'b7', method: 'DELETE', path: '/some/where?x=1', headers: { 'x-a': 'b' } });
  expect(echo.remote).toMatch(/^127\.0\.0\.1:\d+$/);
});

it('reports the length and hash of the request body', async () => {
  const body = Buffer.alloc(200_000, 'abc');
  const response = await fetch(url, { method: 'POST', body });
  const echo = (await response.json()) as { body: unknown };
  expect(echo.body).toEqual({ bytes: body.length, sha256: createHash('sha256').update(body).digest('hex') });
});

it('fails its readiness check after POST /fail and passes it again after POST /recover', async () => {
  const ready = async (): Promise<number> => (await fetch(`${url}/ready`)).status;
  expect(await ready()).toBe(200);
  expect((await fetch(`${url}/fail`, { method: 'POST' })).status).toBe(200);
  expect(await ready()).toBe(503);
  await fetch(`${url}/fail`);
  await fetch(`${url}/recover`, { method: 'POST' });
  expect(await ready()).toBe(200);
});

it('fails requests but passes its readiness check after POST /break, until POST /recover', async () => {
  await fetch(`${url}/break`, { method: 'POST' });
  expect((await fetch(url)).status).toBe(500);
  expect((await fetch(`${url}/ready`)).status).toBe(200);
  await fetch(`${url}/recover`, { method: 'POST' });
  expect((await fetch(url)).status).toBe(200);
});

it.for(['the request ends', 'POST /recover'])('holds a check behind a busy worker until %s', async (release) => {
  await fetch(`${url}/workers?n=1`, { method: 'POST' });
  const countBefore = backend.requestCount;
  const upload = request(url, { method: 'POST' }, (response) => response.resume());
  upload.write('a');
  await expect.poll(() => backend.requestCount).toBe(countBefore + 1);
  let isChecked = false;
  const check = fetch(`${url}/ready`).then(() => (isChecked = true));
  await expect.poll(() => backend.requestCount).toBe(countBefore + 2);
  // A control needs no worker, so its response shows that the check has had the time for its own.
  await fetch(`${url}/workers?n=1`, { method: 'POST' });
  expect(isChecked).toBe(false);
  if (release === 'the request ends') upload.end();
  else await fetch(`${url}/recover`, { method: 'POST' });
  await check;
  upload.end();
  await fetch(`${url}/recover`, { method: 'POST' });
});

it('sends the requested number of bytes from /bytes', async () => {
  for (const count of [0, 1, 65_536, 300_001]) {
    const body = await (await fetch(`${url}/bytes?n=${count}`)).arrayBuffer();
    expect(body.byteLength).toBe(count);
  }
});

it('delays the response of /slow by the requested time', async () => {
  const startedMs = performance.now();
  expect((await fetch(`${url}/slow?ms=60`)).status).toBe(200);
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(55);
});

it('shuts down while idle connections are open', async () => {
  const other = await startSampleBackend({ id: 'b8', host: '127.0.0.1', port: 0 });
  await (await fetch(`http://127.0.0.1:${other.port}/`)).text();
  await other.close();
  await expect(fetch(`http://127.0.0.1:${other.port}/`)).rejects.toThrow();
});
