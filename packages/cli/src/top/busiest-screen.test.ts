/** Tests the screens of `flotilla top --clients` and `--paths`. */
import { expect, it } from 'vitest';
import { type Busiest, busiestLines, fittingRowsCount, renderClients, renderPaths } from './busiest-screen.ts';

const HOSTILE = '/a\u001b[2J\nb\u009b';

function busiest(rowsCount = 1): Busiest {
  const requests = { requestsCount: 900, requestsPerSecond: 150, waitingCount: 12, failedCount: 450 };
  const connections = { connectionsCount: 8, connectionsPerSecond: 2 };
  const client = { client: '10.0.0.9', ...requests, ...connections, refusedCount: 7, example: `shop${HOSTILE}` };
  const failures = { failuresPerSecond: 75, failure: 'server-error' };
  const path = { host: 'shop', path: HOSTILE, ...requests, ...failures, slowCount: 1, meanMs: 1_500, maxMs: 3_000 };
  const paths = Array.from({ length: rowsCount }, () => path);
  return {
    windowMs: 300_000,
    isEstimate: true,
    missingThreadsCount: 0,
    requestsCount: 1_000,
    requestsPerSecond: 200,
    clients: Array.from({ length: rowsCount }, () => client),
    busiestPaths: paths,
    slowestPaths: paths,
    failingPaths: paths,
    blocked: [],
    gateways: [],
    nodes: [
      { id: 'n2', error: null },
      { id: 'n3', error: 'the node is down or unreachable' },
    ],
  };
}

it('shows the share of each client, what the figures lack, and how to block a client', () => {
  const text = renderClients(busiest(), undefined);
  expect(text).toContain('all hosts: 200 req/s now, 1000 in the last 5 min; counts are estimates\nn3 is not included');
  expect(text).toMatch(/10\.0\.0\.9 +150 +75 % +12\.0 +900 +450 +7 +2\.0 +shop/);
  expect(text).toContain('flotilla block ADDRESS --for 1h');
  expect(renderClients({ ...busiest(), isEstimate: false }, 'shop')).not.toMatch(/estimates|CONN/);
});

it("marks Docker's gateway, and does not suggest a block", () => {
  const text = renderClients({ ...busiest(), gateways: ['10.0.0.9'] }, undefined);
  expect(text).toMatch(/10\.0\.0\.9 \(gateway\).*Docker hides the addresses of clients/s);
  expect(text).not.toContain('block ADDRESS');
});

it('names the path for which most requests wait below the clients, unless hardly any wait', () => {
  const [path] = busiest().busiestPaths;
  const withWaiting = (waitingCount: number): Busiest => ({
    ...busiest(),
    busiestPaths: [{ ...path!, waitingCount: 0.5 }],
    slowestPaths: [{ ...path!, path: '/report', waitingCount }],
  });
  expect(renderClients(withWaiting(24), undefined)).toMatch(/wait most for shop\/report \(24\.0 .* top --paths\)/);
  expect(renderClients(withWaiting(0.9), undefined)).not.toContain('wait most');
});

it('escapes the paths of clients on every screen', () => {
  const screens = [renderClients(busiest(), 'shop'), renderPaths(busiest(), 'shop'), ...busiestLines(busiest())];
  expect(screens.map((text) => text.split(String.raw`shop/a\x1b[2J\nb\x9b`).length - 1)).toEqual([2, 3, 1]);
});

it.each([24, 50])('fits the tables and the footer on a terminal with %i lines', (linesCount) => {
  const clients = renderClients(busiest(fittingRowsCount('clients', linesCount)), undefined);
  const paths = renderPaths(busiest(fittingRowsCount('paths', linesCount)), undefined);
  for (const text of [clients, paths]) expect(text.split('\n').length + 1).toBeLessThan(linesCount);
});
