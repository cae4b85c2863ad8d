/** Sends requests with sticky sessions to an Ingress, across an upgrade and edits of its annotations. */
import { TestLog } from '@flotilla/controlplane/testing';
import {
  backendSpec,
  httpGet,
  poolSpec,
  routingSnapshot,
  startHttpBackend,
  startProxyThreads,
} from '@flotilla/dataplane/testing';
import { ingressManifest, membershipOf, translateIngressManifests } from '@flotilla/kubernetes/testing';
import { type Config, FEATURE_LEVEL } from '@flotilla/shared';
import { routeSpec } from '@flotilla/shared/schema';
import { freePorts } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';

const RULES = ['a.test /', 'a.test /api', 'a.test /other Prefix b'];
/** The translator and proxy of the release with level 7 issued this for `/`, with the key and time of `routingSnapshot`. */
const RELEASED_COOKIE = 'INGRESSCOOKIE=b2.s46r29.i57oxlKesD8oXrZJsp4yFw';

type Pool = Config['pools'][number];

/** Returns a pool as that release stored it. */
function withoutScopes(pool: Pool): Pool {
  if (pool.affinity?.type !== 'cookie') return pool;
  const { scopes: _scopes, ...affinity } = pool.affinity;
  return { ...pool, affinity };
}

test('keeps old and new sessions on all paths of their Service, and after edits', async () => {
  const pods = await Promise.all(['b1', 'b2'].map((name) => startHttpBackend(name)));
  const threads = startProxyThreads({ io: 'node', count: 1 });
  onTestFinished(async () => void (await Promise.all([threads, ...pods].map((item) => item.close()))));
  const [port = 0] = await freePorts(1);
  const log = new TestLog();
  log.join('n1');
  let index = 0;

  /** Like a new leader, this knows only the replicated state. */
  async function apply(annotations = {}, edit = (pool: Pool): Pool => pool): Promise<void> {
    const manifest = ingressManifest('web', RULES, { annotations: { affinity: 'cookie', ...annotations } });
    const { config, resources } = translateIngressManifests([manifest], undefined, {
      membership: membershipOf(log.state, FEATURE_LEVEL),
    });
    const put = resources
      .filter((item) => item.kind === 'pool')
      .map((item) => ({ ...item, value: edit(item.value as Pool), fingerprint: String(index) }));
    const gone = log.state.pools.sortedKeys().filter((name) => !put.some((item) => item.name === name));
    const remove = gone.map((name) => ({ kind: 'pool', name }) as const);
    expect(log.run({ type: 'provider.update', provider: 'kubernetes', put, remove }).ok).toBe(true);
    const listener = config.listeners[0]!;
    const listeners = [{ ...listener, addresses: [], port, routes: listener.routes.map(routeSpec) }];
    const pools = config.pools.map(edit).map(({ name, affinity }, pool) => {
      const backends = pods.map((pod, at) => backendSpec(`b${at + 1}`, { port: pod.port, slot: 2 * pool + at }));
      return poolSpec(name, { affinity, backends });
    });
    await threads.apply(routingSnapshot({ index: ++index, listeners, pools }));
  }
  const get = (path: string, cookie = '') => httpGet(port, { path, headers: { host: 'a.test', cookie } });
  async function visit(cookie: string): Promise<string[]> {
    const responses = await Promise.all(['/', '/api', '/other'].map((path) => get(path, cookie)));
    return responses.map(({ headers, body }) => (headers['set-cookie'] === undefined ? body : 'new'));
  }

  await apply({}, withoutScopes);
  expect(await visit(RELEASED_COOKIE)).toEqual(['b2', 'new', 'new']);
  await apply();
  expect(await visit(RELEASED_COOKIE)).toEqual(['b2', 'b2', 'new']);
  await apply({ 'proxy-connect-timeout': '10' });
  const { headers, body } = await get('/');
  await apply({ 'proxy-connect-timeout': '20' });
  expect(await visit(RELEASED_COOKIE)).toEqual(['b2', 'b2', 'new']);
  expect(await visit(String(headers['set-cookie']).split(';')[0]!)).toEqual([body, body, 'new']);
});
