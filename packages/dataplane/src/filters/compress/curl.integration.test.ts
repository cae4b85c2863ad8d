/** Tests that curl decodes the bodies of the `compress` filter. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { beforeEach, expect, test } from 'vitest';
import { filterEvents, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';

const TEXT = randomBytes(150_000).toString('hex');

beforeEach((context) => skipUnlessRuns(context, 'curl', ['curl', '--version']));

test.each([
  ['gzip', '--http1.0'],
  ['br', '--http1.1'],
  ['zstd', '--http2-prior-knowledge'],
])('sends %s that curl decodes with %s', async (encoding, version) => {
  const app = await startApp((_, response) => response.setHeader('content-type', 'text/plain').end(TEXT));
  const routes = [{ match: {}, pool: 'app', filters: [{ type: 'compress' as const }] }];
  const proxy = await startConfiguredProxy({ routes }, { pools: { app: app.port } });
  const url = `http://127.0.0.1:${proxy.port}/`;
  const flags = ['-sS', '--noproxy', '*', '--compressed', version, '-H', `Accept-Encoding: ${encoding}`, url];
  expect((await promisify(execFile)('curl', flags)).stdout === TEXT).toBe(true);
  expect(filterEvents(proxy, 'compress')[encoding]).toBe(1);
});
