/**
 * Takes an application behind two nodes through a configuration change, the drain of a node and `maxConnectionAgeMs`.
 * Its streams must stay open and none of its requests may fail. Each phase ends on evidence, never after a fixed time.
 */
import { connect } from 'node:http2';
import type { ListenOptions } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, WEB_PORT } from '../../harness/cluster.ts';
import { Front } from './front.ts';
import { testScratch } from './programs.ts';

const CONNECTION_AGE_MS = 1_000;
/** No test reaches this timeout, even on a busy machine. */
const NEVER_MS = 3_600_000;
const STEP_PAUSE_MS = 100;

/** Running clients whose streams or transfers are open. */
export interface Session {
  /** Moves data through the open streams, makes at least one new request, and checks the results. `id` is unique. */
  step(id: string): Promise<void>;
  /** Completes the streams, checks their results, and stops the clients. */
  close(): Promise<void>;
}

export interface Application {
  /** The address at which clients reach the `https` listener. Its certificate is for `localhost`. */
  readonly front: ListenOptions;
  readonly backend: string;
  readonly upstream?: object;
  readonly nodeSettings?: Readonly<Record<string, unknown>>;
  /** The number of connections on which a session has open streams. */
  readonly connectionsCount: number;
  open(caFile: string): Promise<Session>;
}

let stepsCount = 0;
let scenariosCount = 0;
let shared: Cluster | undefined;

function startCluster(settings: Application['nodeSettings'] = {}): Promise<Cluster> {
  const listeners = [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ respond: { status: 200 } }] }];
  return Cluster.start({ nodes: 2, backends: 0, settings, document: { listeners } });
}

/** Makes the scenarios of a test file use the same two nodes in turn, except those with `nodeSettings`. */
export function shareCluster(): void {
  beforeAll(async () => {
    shared = await startCluster();
  });
  afterAll(async () => {
    await shared?.[Symbol.asyncDispose]();
    shared = undefined;
  });
}

/** Returns the lines of a metric whose value is not zero. */
async function series(node: ClusterNode, name: string): Promise<string[]> {
  const lines = String((await node.call('GET', '/metrics')).body).split('\n');
  return lines.filter((line) => line.startsWith(`${name}{`) && !line.endsWith(' 0'));
}

async function waitForRequests(node: ClusterNode, pool: string): Promise<void> {
  const isServed = async (): Promise<boolean> =>
    (await series(node, 'flotilla_requests_total')).some((line) => line.includes(`pool="${pool}"`));
  await waitFor(`requests to the pool ${pool} on ${node.id}`, isServed, { everyMs: 200 });
}

/** Repeats the request if necessary, because a busy machine can cause an election. */
function put(node: ClusterNode, path: string, body: object): Promise<{ revision: number }> {
  return waitFor(`PUT ${path}`, async () => {
    const response = await node.call('PUT', path, { body });
    expect(response.status, JSON.stringify(response.body)).toBe(200);
    return response.body;
  });
}

/** Returns once a new connection has reached the age limit. The wait fails before the listener's idle timeout. */
async function waitForAgeLimit(node: ClusterNode, ca: string): Promise<void> {
  let code: unknown;
  const probe = connect(`https://127.0.0.1:${node.webPort}`, { ca, servername: 'localhost' });
  probe.once('goaway', (received) => (code ??= received)).on('error', (error) => (code ??= error));
  probe
    .request({ ':path': '/age-probe' })
    .on('error', () => undefined)
    .resume();
  try {
    await waitFor('a GOAWAY at the age limit', () => code !== undefined);
    expect(code).toBe(0);
  } finally {
    probe.destroy();
  }
}

/** Runs steps before, during and after a disturbance. */
async function underTraffic(session: Session, disturb: () => Promise<void>): Promise<void> {
  const step = (): Promise<void> => session.step(`step-${++stepsCount}`);
  await step();
  const done = new AbortController();
  const repeat = async (): Promise<void> => {
    while (!done.signal.aborted) await Promise.all([step(), sleep(STEP_PAUSE_MS)]);
  };
  await Promise.all([repeat(), disturb().finally(() => done.abort())]);
  await step();
}

export async function runScenario(application: Application): Promise<void> {
  const authority = await TestAuthority.create();
  const caFile = testScratch().file('ca.crt', authority.certPem);
  const documentWith = async (pool: string, maxConnectionAgeMs = 0): Promise<object> => {
    const routes = [{ match: { path: '/age-probe' }, respond: { status: 200 } }, { pool }];
    const tls = { certificates: ['site'] };
    const upstream = { ...application.upstream, connectTimeoutMs: NEVER_MS, maxConnectionAgeMs };
    const backends = [{ id: 'b1', address: application.backend }];
    return {
      listeners: [{ name: 'web', port: WEB_PORT, protocol: 'https', tls, maxConnectionAgeMs, routes }],
      pools: [{ name: pool, health: { protocol: 'none' }, upstream, backends }],
      certificates: [{ name: 'site', ...(await authority.issue('localhost')) }],
    };
  };
  const { nodeSettings } = application;
  await using own = shared === undefined || nodeSettings !== undefined ? await startCluster(nodeSettings) : undefined;
  const cluster = own ?? shared!;
  // The requests of an earlier scenario must not count as evidence.
  const [blue, green] = [`blue-${++scenariosCount}`, `green-${scenariosCount}`];
  const [first, second] = [cluster.node('n1'), cluster.node('n2')];
  const configure = async (document: object): Promise<void> => {
    const { revision } = await put(second, '/v1/config', document);
    for (const { call } of cluster.nodes)
      await waitFor(`revision ${revision}`, async () => (await call('GET', '/ready')).body.activeRevision >= revision);
  };
  const drainPath = `/v1/members/${first.id}/drain`;
  const waitForPhase = (phase: string): Promise<boolean> =>
    waitFor(`the phase ${phase}`, async () => (await first.call('GET', drainPath)).body.phase === phase);
  await configure(await documentWith(blue));
  await waitFor('the end of an earlier drain', async () => {
    await second.call('DELETE', drainPath);
    return (await first.call('GET', '/ready')).body.ready;
  });
  await second.waitReady();
  using front = new Front();
  front.nodePort = first.webPort;
  await front.listen(application.front);

  const inOneSession = async (...disturbances: (() => Promise<void>)[]): Promise<void> => {
    const session = await application.open(caFile);
    const original = [...front.connections];
    for (const disturb of disturbances) {
      await underTraffic(session, disturb);
      // Some clients reconnect without reporting it.
      const { length } = original.filter((connection) => connection.readable);
      expect(length, `connections that outlived ${disturb.name}`).toBeGreaterThanOrEqual(application.connectionsCount);
    }
    await session.close();
  };
  const replacePoolAndCertificate = async (): Promise<void> => {
    await waitForRequests(first, blue);
    await configure(await documentWith(green));
    await waitForRequests(first, green);
  };
  const drain = async (): Promise<void> => {
    front.nodePort = second.webPort;
    // This replaces the propagation time. A drain would close the idle connection of a client that is starved of CPU.
    const current = stepsCount;
    await waitFor('the current step to end', () => stepsCount > current);
    await put(second, `${drainPath}?force=true`, { propagationMs: 0, deadlineMs: NEVER_MS });
    await waitForPhase('draining');
    await waitForRequests(second, green);
    await waitFor('the drain to wait for the streams', async () => {
      const { phase, connections } = (await first.call('GET', drainPath)).body;
      return phase === 'draining' && connections >= application.connectionsCount;
    });
  };
  const exceedAgeLimit = async (): Promise<void> => {
    // The limit has jitter, so only the second probe is certain to expire after the session's connections.
    await waitForAgeLimit(second, authority.certPem);
    await waitForAgeLimit(second, authority.certPem);
  };

  await inOneSession(replacePoolAndCertificate, drain);
  await waitForPhase('drained');
  await configure(await documentWith(green, CONNECTION_AGE_MS));
  await inOneSession(exceedAgeLimit);

  // Some clients hide failures by retrying. Other errors are normal, because an exiting client abandons its connections.
  for (const node of cluster.nodes) {
    expect((await series(node, 'flotilla_requests_total')).join()).not.toContain('5xx');
    expect((await series(node, 'flotilla_errors_total')).join()).not.toMatch(/http2-|too-many-streams/);
  }
}
