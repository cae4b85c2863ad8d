/** Tests the access log on stdout: one line per request, even after the control thread crashes. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Edge } from '../interop/edge.ts';
import { startOrigin } from '../interop/origin.ts';

let edge: Edge;
let close: () => Promise<void>;

beforeAll(async () => {
  const origin = await startOrigin('origin');
  close = () => origin.close();
  edge = await Edge.start({
    listeners: { web: { protocol: 'http', accessLog: { sampleRatio: 1 } } },
    pools: { app: { ports: [origin.port] } },
    env: { FLOTILLA_DEBUG: '1' },
  });
});
afterAll(async () => {
  await edge?.[Symbol.asyncDispose]();
  await close?.();
});

interface Line {
  readonly thread: string;
  readonly time: string;
  readonly access: Readonly<Record<string, unknown>>;
}

const lines = (): Line[] =>
  edge.node.process.output
    .split('\n')
    .filter((line) => line.includes('"access":{'))
    .map((line) => JSON.parse(line) as Line);
const get = async (path: string): Promise<void> => {
  await (await fetch(`http://127.0.0.1:${edge.port('web')}${path}`)).text();
};

it('logs one JSON line per request from the proxy thread that served it', async () => {
  for (let index = 0; index < 20; index++) await get(`/${index}`);
  const seen = await waitFor('twenty lines', () => (lines().length >= 20 ? lines() : null));
  expect(seen.map(({ access }) => access['target'])).toEqual(Array.from({ length: 20 }, (_, index) => `/${index}`));
  expect(seen[0]).toMatchObject({ thread: 'proxy-0', access: { status: 200, pool: 'app', backend: 'b1' } });
  expect(Number.isNaN(Date.parse(seen[0]?.time ?? ''))).toBe(false);
});

it('keeps writing the access log after the control thread crashes', async () => {
  expectIncidents('crash');
  edge.node.process.signal('SIGUSR2');
  await edge.node.process.waitForOutput(/thread crashed/);
  await get('/without-control');
  await waitFor('its line', () => lines().some(({ access }) => access['target'] === '/without-control'));
});
