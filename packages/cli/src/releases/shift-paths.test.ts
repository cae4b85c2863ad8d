/** Tests that the command names the paths for which a shift was undone. */
import { expect, it } from 'vitest';
import type { ApiClient } from '../client/index.ts';
import { describeWorsePaths } from './shift-paths.ts';

it.each(['error', 'denied'])('names the path at which members have got the class %s', async (result) => {
  const get = (_route: string, { params: { name } }: { params: { name: string } }) => {
    const counts = { total: 30, squares: 30, [name === 'old' ? 'success' : result]: 30 };
    const rows = [['', 'GET /v1/orders with login', counts]];
    return Promise.resolve({ nodes: [{ responses: [{ ageMs: 0, rows }] }] });
  };
  const shift = { from: 'old', to: 'new', accept: undefined, tookMs: 60_000 };
  const lines = await describeWorsePaths({ get } as unknown as ApiClient, shift);
  expect(lines[1]).toContain('GET /v1/orders with login: 30 of 30');
});
