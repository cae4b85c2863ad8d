/**
 * Fills a cluster with every kind of persistent state, and reads it back for comparison after an upgrade, restore or
 * storage migration.
 */
import { Agent, request as requestHttp } from 'node:http';
import type { BackendThread } from '@flotilla/cli/testing';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import type { ApiCall } from './api.ts';
import type { Cluster, ClusterNode } from './cluster.ts';
import { targetsOf, TEST_HEALTH } from './cluster.ts';
import { SessionClients } from './sessions.ts';

const USERS = 200;
const HEADER = 'x-user';
const WRITERS = 64;
/** The number of writes that are replayed with their idempotency keys. */
const IDEMPOTENT_WRITES = 5;
const PAGE = 'limit=1000';
const SNAPSHOT_TIMEOUT_MS = 60_000;
/** The number of backends in a large write, and of tags on each. */
const BALLAST_COUNT = 32;
const BALLAST_TAG_CHARS = 1_000;

interface Amounts {
  readonly usersCount?: number;
  /** The writes or the ballast must be enough to trigger a snapshot. */
  readonly writesCount: number;
  readonly ballastBytes?: number;
  /** The nodes that save a snapshot. The default is all of them. */
  readonly snapshotting?: readonly ClusterNode[];
}

/**
 * Builds a configuration with every kind of listener, route, pool and certificate, and most fields set. Only pool `api`
 * has live backends.
 */
export function storedDocument(backends: readonly BackendThread[], deadPort: number): object {
  const health = TEST_HEALTH;
  const dead = { id: 'x1', address: `127.0.0.1:${deadPort}` };
  const edits = {
    set: { 'x-edge': 'flotilla' },
    remove: ['x-debug'],
    response: { set: { 'x-by': 'a' }, remove: ['server'] },
  };
  const tls = {
    certificates: ['site'],
    clientCa: 'corp',
    clientAuth: 'optional',
    minVersion: '1.3',
    alpn: ['h2', 'http/1.1'],
  };
  const site = { host: '*.example.com', pathPrefix: '/v1', method: 'GET', header: { 'x-beta': 'yes' } };
  return {
    listeners: [
      {
        name: 'web',
        port: 8080,
        protocol: 'http',
        trustedProxies: ['10.0.0.0/8'],
        accessLog: { sampleRatio: 0.01 },
        routes: [
          {
            match: site,
            pool: 'next',
            split: [{ pool: 'api', weight: 10 }],
            rewrite: { pathPrefix: '/' },
            headers: edits,
          },
          { match: { host: 'old.example.com' }, redirect: { scheme: 'https', host: 'www.example.com', status: 308 } },
          { match: {}, pool: 'api' },
        ],
      },
      { name: 'shop', port: 8081, protocol: 'https', tls, routes: [{ match: {}, pool: 'next' }] },
      { name: 'database', port: 8082, protocol: 'tcp', routes: [{ match: {}, pool: 'database' }] },
      {
        name: 'through',
        port: 8083,
        protocol: 'tls',
        routes: [{ match: { sni: 'db.example.com' }, pool: 'database' }],
      },
      { name: 'names', port: 8084, protocol: 'udp', routes: [{ match: {}, pool: 'names' }] },
    ],
    pools: [
      {
        name: 'api',
        health,
        affinity: { type: 'header', name: HEADER, ttlMs: 3_600_000 },
        backends: backends.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}`, tags: { zone: 'a' } })),
      },
      {
        name: 'next',
        algorithm: 'maglev',
        hash: { on: 'header:x-tenant' },
        affinity: { type: 'cookie', ttlMs: 60_000 },
        outlier: { consecutiveErrors: 7 },
        upstream: { protocol: 'h2', tls: { verify: true, ca: 'corp', serverName: 'api.internal' } },
        backends: [dead, { ...dead, id: 'x2', state: 'draining', weight: 7, priority: 1 }],
      },
      { name: 'database', health: { ...health, protocol: 'tcp' }, backends: [dead] },
      { name: 'names', health: { protocol: 'none' }, affinity: { type: 'source-ip' }, backends: [dead] },
    ],
    certificates: [
      { name: 'site', ...CERTIFICATE_ONE },
      { name: 'corp', certPem: CERTIFICATE_TWO.certPem },
    ],
    settings: { viaName: 'kept', drainPropagationMs: 1_000 },
  };
}

/** Sends a write with an idempotency key, so the cluster stores its result. */
const idempotentWrite = (call: ApiCall, at: number) =>
  call('PATCH', '/v1/pools/database/backends/x1', {
    body: { weight: 10 + at },
    headers: { 'idempotency-key': `kept-${at}` },
  });

/**
 * Adds state to a cluster that runs `storedDocument`: sessions, snapshots, verdicts, idempotent results
 * and a drain of the last node.
 */
export async function populateState(cluster: Cluster, amounts: Amounts): Promise<SessionClients> {
  const { usersCount = USERS, writesCount, ballastBytes = 0, snapshotting = cluster.nodes } = amounts;
  await cluster.waitAllBackendsUp();
  const users = new SessionClients({ count: usersCount, header: HEADER, targets: targetsOf(cluster.nodes) });
  const leader = await cluster.leader();
  // A node whose commits are slow skips optional pins and proposes them later, so one round may not store them all.
  await waitFor(
    'all sessions to be pinned',
    async () => {
      await users.round(0);
      const { items } = (await leader.call('GET', `/v1/sessions?${PAGE}`)).body as { items: { key: string }[] };
      return items.filter(({ key }) => key.startsWith('client-')).length === usersCount;
    },
    { timeoutMs: 60_000, everyMs: 500 },
  );
  await writeMany(leader.api, writesCount);
  if (ballastBytes > 0) await writeBallast(leader.call, ballastBytes);
  // Wait on each node, because a follower may lag behind.
  for (const { process } of snapshotting) await process.waitForOutput('snapshot saved', SNAPSHOT_TIMEOUT_MS);
  const certificate = await leader.call('PUT', '/v1/certificates/later', { body: CERTIFICATE_TWO });
  if (certificate.status !== 200) throw new Error(`no certificate was stored: ${JSON.stringify(certificate.body)}`);
  for (let at = 0; at < IDEMPOTENT_WRITES; at += 1) await idempotentWrite(leader.call, at);
  await waitFor('the verdict', async () => (await verdicts(leader.call)).some((verdict) => verdict.includes('down')));
  await cluster.waitAllListedReady();
  const { id } = cluster.nodes.at(-1)!;
  const body = { propagationMs: 0, deadlineMs: 0, reason: 'kept' };
  const drain = await leader.call('PUT', `/v1/members/${id}/drain?force=${cluster.nodes.length === 1}`, { body });
  if (drain.status !== 200) throw new Error(`${id} was not drained: ${JSON.stringify(drain.body)}`);
  await waitFor(`${id} to be drained`, async () => (await drains(leader.call)).join() === `${id} drained kept`);
  return users;
}

/** Adds at least `bytes` to the log by storing the same large pool repeatedly, and then deletes the pool. */
async function writeBallast(call: ApiCall, bytes: number): Promise<void> {
  const ids = Array.from({ length: BALLAST_COUNT }, (_, at) => `x${at}`);
  const tags = Object.fromEntries(ids.map((id) => [id, 'x'.repeat(BALLAST_TAG_CHARS)]));
  const body = { health: { protocol: 'none' }, backends: ids.map((id) => ({ id, address: '127.0.0.1:9', tags })) };
  const path = '/v1/pools/ballast?wait=commit';
  for (let written = 0; written < bytes; written += BALLAST_COUNT ** 2 * BALLAST_TAG_CHARS) {
    await waitFor('a large write', async () => (await call('PUT', path, { body })).status < 300);
  }
  await waitFor('the ballast to be deleted', async () => (await call('DELETE', path)).status === 404);
}

/** Sends `count` writes concurrently over keep-alive connections. Repeats those that an election interrupts. */
async function writeMany(api: string, count: number): Promise<void> {
  const [host, port] = api.split(':');
  const agent = new Agent({ keepAlive: true, maxSockets: WRITERS });
  const write = (at: number): Promise<boolean> =>
    new Promise((resolve, reject) => {
      const body = JSON.stringify({ weight: 1 + (at % 900) });
      const headers = { 'content-type': 'application/json', 'content-length': body.length };
      const path = '/v1/pools/api/backends/b2?wait=commit';
      const outgoing = requestHttp({ host, port, agent, method: 'PATCH', path, headers }, (response) => {
        let text = '';
        response.on('data', (chunk: Buffer) => (text += chunk.toString()));
        response.on('end', () => (response.statusCode === 200 ? resolve(true) : reject(new Error(text))));
      });
      outgoing.on('error', reject);
      outgoing.end(body);
    });
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < count) {
      const at = next++;
      await waitFor(`write ${at}`, () => write(at));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
  agent.destroy();
}

interface StoredVerdict {
  readonly pool: string;
  readonly backend: string;
  readonly verdict: string;
  readonly since: number;
}

async function verdicts(call: ApiCall): Promise<string[]> {
  const { items } = (await call('GET', '/v1/health')).body as { items: StoredVerdict[] };
  return items
    .filter(({ pool }) => pool === 'database')
    .map(({ backend, verdict, since }) => `${backend} ${verdict} since ${since}`);
}

interface Member {
  readonly id: string;
  readonly drain: { readonly phase: string; readonly reason: string } | null;
}

async function drains(call: ApiCall): Promise<string[]> {
  const { items } = (await call('GET', '/v1/members')).body as { items: Member[] };
  return items.flatMap(({ id, drain }) => (drain === null ? [] : [`${id} ${drain.phase} ${drain.reason}`]));
}

export interface StoredState {
  readonly config: { readonly pools: readonly { readonly backends: readonly { readonly weight: number }[] }[] };
  readonly history: readonly { readonly revision: number }[];
  readonly audit: readonly { readonly index: number }[];
  readonly sessions: readonly string[];
  readonly verdicts: readonly string[];
  readonly drains: readonly string[];
  /** The stored results that replaying the idempotent writes returns. */
  readonly outcomes: readonly unknown[];
}

/**
 * Reads the stored state through a node's API. If `before` is given, ignores newer history and audit entries, and the
 * weight of b1, which tests change.
 */
export async function readStoredState(call: ApiCall, before?: StoredState): Promise<StoredState> {
  const items = async (path: string) => (await call('GET', path)).body.items;
  const { body: config } = await call('GET', '/v1/config');
  if (before !== undefined) config.pools[0].backends[0].weight = before.config.pools[0]?.backends[0]?.weight;
  const outcomes: unknown[] = [];
  for (let at = 0; at < IDEMPOTENT_WRITES; at += 1) outcomes.push((await idempotentWrite(call, at)).body);
  const history = (await items(`/v1/config/history?${PAGE}`)) as StoredState['history'];
  const audit = (await items(`/v1/audit?${PAGE}`)) as StoredState['audit'];
  const [change = { revision: 0 }] = before?.history ?? history;
  const [entry = { index: 0 }] = before?.audit ?? audit;
  const sessions = (await items(`/v1/sessions?${PAGE}`)) as { pool: string; key: string; backend: string }[];
  return {
    config,
    history: history.filter(({ revision }) => revision <= change.revision),
    audit: audit.filter(({ index }) => index <= entry.index),
    sessions: sessions.map(({ pool, key, backend }) => `${pool} ${key} ${backend}`).sort(),
    verdicts: await verdicts(call),
    drains: await drains(call),
    outcomes,
  };
}
