/** Tests which requests the commands for operators send, and to which server. */
import { json } from 'node:stream/consumers';
import { expect, it, vi } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serve, serveLists } from '../../testing/stub-api.ts';

vi.setConfig({ testTimeout: 60_000 });

/** Restarts n1 and n2. `reasons` are their drains. With `isCancelled`, each new drain is cancelled at once. */
async function rollingRestart(reasons: Record<string, string | null>, isCancelled = false) {
  const restarted: string[] = [];
  let conflictsCount = Object.values(reasons).filter((reason) => reason === 'leaving the cluster').length;
  const drainOf = (id: string) => (reasons[id] ? { phase: 'drained', addresses: [], reason: reasons[id] } : null);
  const server = await serve((request, response) => {
    const [id = '', action] = request.url?.split('/').slice(3) ?? [];
    const send = (body: unknown, status = 200) => void response.writeHead(status).end(JSON.stringify(body));
    if (request.method === 'PUT' && conflictsCount-- > 0) return send({ error: { code: 'CONFLICT' } }, 409);
    if (request.method === 'PUT')
      return void json(request).then((body) => {
        if (!isCancelled) reasons[id] = (body as { reason: string }).reason;
        return send({});
      });
    if (request.method === 'DELETE') reasons[id] = null;
    else if (action === 'restart') restarted.push(id);
    else if (action === 'drain') return drainOf(id) ? send(drainOf(id)) : send({ error: { code: 'NOT_FOUND' } }, 404);
    // A leaving node is gone once its drain no longer blocks the next one.
    const ids = ['n1', 'n2'].filter((each) => reasons[each] !== 'leaving the cluster' || conflictsCount >= 0);
    const items = ids.map((each) => ({
      id: each,
      alive: true,
      ready: true,
      operational: true,
      reasons: [],
      drain: drainOf(each),
    }));
    return send({ live: true, items, addresses: [], nodes: [], node: { startedAt: 'now' }, quorum: true, reasons: [] });
  });
  return { ...(await runInThread({ args: ['rolling-restart', '--server', server], env: {} })), restarted, reasons };
}

it('restarts a node that an operator has drained, and leaves it drained', async () => {
  const expected = { code: 0, restarted: ['n1', 'n2'], reasons: { n1: 'bad cable', n2: null } };
  expect(await rollingRestart({ n1: 'bad cable' })).toMatchObject(expected);
});

it('resumes a rolling restart with the node that it left drained', async () => {
  const expected = { code: 0, restarted: ['n2', 'n1'], reasons: { n1: null, n2: null } };
  expect(await rollingRestart({ n2: 'rolling restart' })).toMatchObject(expected);
});

it('skips a node that is leaving the cluster, and waits while its drain blocks the next one', async () => {
  expect(await rollingRestart({ n1: 'leaving the cluster' })).toMatchObject({ code: 0, restarted: ['n2'] });
});

it.each([
  [null, 'n1: drains,n1: restarts'],
  [{ kind: 'etcd' }, 'n1: drains,n2: drains'],
])('restarts voters together only with an external store: %j', async (store, expected) => {
  const items = [1, 2, 3, 4, 5, 6].map((n) => ({
    id: `n${n}`,
    alive: true,
    ready: true,
    operational: true,
    voter: true,
    reasons: [],
    drain: null,
  }));
  const body = {
    live: true,
    items,
    addresses: [],
    nodes: [],
    store,
    phase: 'drained',
    node: { startedAt: 'now' },
    quorum: true,
    reasons: [],
  };
  const server = await serve((_request, response) => response.end(JSON.stringify(body)));
  const { stdout } = await runInThread({ args: ['rolling-restart', '--parallel', '2', '--server', server], env: {} });
  expect(
    stdout
      .match(/n\d: \w+/g)
      ?.slice(0, 2)
      .join(),
  ).toBe(expected);
});

it('ends a rolling restart if its drain is cancelled', async () => {
  expect(await rollingRestart({}, true)).toMatchObject({ code: 1, restarted: [] });
});

it.each([
  [503, 0, /waiting: injected/],
  [403, 1, /HTTP_403: injected/],
])('handles one error %i while a rolling restart waits for a drain: exit code %i', async (status, code, text) => {
  const items = [{ id: 'n1', alive: true, ready: true, operational: true, reasons: [], drain: null }];
  const body = {
    live: true,
    items,
    addresses: [],
    nodes: [],
    phase: 'drained',
    node: { startedAt: 'now' },
    quorum: true,
    reasons: [],
  };
  const error = { code: `HTTP_${status}`, message: 'injected' };
  let readsCount = 0;
  const server = await serve(({ method, url = '' }, response) => {
    const fails = method === 'GET' && url.endsWith('/drain') && readsCount++ === 0;
    response.writeHead(fails ? status : 200).end(JSON.stringify(fails ? { error } : body));
  });
  const result = await runInThread({ args: ['rolling-restart', '--server', server, '--retry-for', '0'], env: {} });
  expect(result).toMatchObject({ code, stderr: expect.stringMatching(text) });
});

it.each([
  ['0.9.0', 0, [{ version: '0.9.0' }]],
  ['0.9.0+2db424c', 0, [{ version: '0.9.0' }]],
  ['0.9.0+2db424c.held.11', 0, [{ version: '0.9.0' }]],
  ['0.4.0+66862c3', 64, []],
])('holds an upgrade from the version %s with exit code %i', async (version, expectedCode, expectedBodies) => {
  const bodies: unknown[] = [];
  const server = await serve((request, response) => {
    if (request.method !== 'POST') return void response.end('{"live":true}');
    return void json(request).then((body) => response.end(JSON.stringify({ featureLevel: bodies.push(body) })));
  });
  const { code } = await runInThread({ args: ['upgrade', 'hold', version, '--server', server], env: {} });
  expect([code, bodies]).toEqual([expectedCode, expectedBodies]);
});

it('removes a member through the server that is named before the subcommand', async () => {
  const named = await serve((_request, response) => response.end('{"live":true}'));
  const env = { FLOTILLA_SERVER: await serveLists({}, 'token of another cluster') };
  expect((await runInThread({ args: ['members', '--server', named, 'remove', 'n3'], env })).code).toBe(0);
});

it('explains an invalid backend name', async () => {
  const { code, stderr } = await runInThread({ args: ['drain', 'api/', '--server', await serveLists({})], env: {} });
  expect([code, stderr]).toEqual([64, expect.stringContaining('POOL/BACKEND')]);
});

it('watches through the next server if the first is unavailable', async () => {
  const servers = `${await serveLists({})},${await serveLists({}, 'token')}`;
  const { stderr } = await runInThread({ args: ['watch', '--server', servers, '--retry-for', '0'], env: {} });
  expect(stderr).toContain('UNAUTHENTICATED');
});
