/** Tests the search by time in a cluster whose other node has an older version. */
import { FlotillaError } from '@flotilla/shared';
import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { FailureLogs } from './failure-log.ts';
import { failureRoutes } from './failure-routes.ts';

const timeOf = (ms: number): string => new Date(ms).toISOString();

/** Has a failure for each of the first 1,500 milliseconds, and rejects the filters by time. */
async function olderNode(_id: string, { path }: { path: string }) {
  const query = new URL(path, 'http://n2').searchParams;
  if (query.has('since') || query.has('until')) throw new FlotillaError('BAD_REQUEST', 'unknown parameter');
  return {
    items: Array.from({ length: Number(query.get('limit') ?? 100) }, (_, at) => ({ time: timeOf(1_500 - at) })),
  };
}

it.each([
  ['since=1499', [1_500, 1_499], null],
  ['since=600&until=602', [601, 600], null],
  ['until=503', [502, 501], expect.stringContaining(`cannot search by time before ${timeOf(501)}`)],
])('filters the failures of an older node by %s, and reports if it may have more', async (query, times, error) => {
  const app = Fastify();
  onTestFinished(() => app.close());
  app.addHook('onRequest', async (request) => void Object.assign(request, { caller: { role: 'operator' } }));
  const views = { ready: () => ({ stale: false }), members: () => [{ id: 'n2', alive: true }] };
  failureRoutes(app, { nodeId: 'n1', views, callMember: olderNode } as never, new FailureLogs('n1'));
  expect((await app.inject(`/v1/failures?${query}`)).json()).toMatchObject({
    items: times.map((ms) => ({ time: timeOf(ms) })),
    nodes: [{ id: 'n2', error }],
  });
});
