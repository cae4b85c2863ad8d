/**
 * What a running cluster offers: routes with what they take, fields of answers and events, metrics with their labels, the access
 * log. Asked the same way of every version, so that two lists differ only where the versions do.
 */
import { connect } from 'node:net';
import type { BackendThread } from '@flotilla/cli/testing';
import { errorText } from '@flotilla/shared';
import { CERTIFICATE_ONE, freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { accessLogFacts, addAnswer, metricFacts, requestFacts } from './facts.ts';
import type { Facts } from './facts.ts';
import { QUESTIONS } from './questions.ts';

const USERS = 5;
/** For each question: some wait for a node that restarts. */
const ANSWER_MS = 15_000;
/** Until then it has told everything: a member is removed last. */
const EVENTS = ['config', 'drain', 'leader', 'session', 'verdict', 'member.removed'];

export type ClusterFacts = Record<'requests' | 'answers' | 'events' | 'metrics' | 'access-log', Facts>;

/** Starts a cluster of the code of `clone`, asks it everything, and ends it. */
export async function clusterFacts(clone: string): Promise<ClusterFacts> {
  const [deadPort = 0] = await freePorts(1);
  await using cluster = await Cluster.prepare({
    backends: 2,
    document: (backends) => document(backends, deadPort),
    settings: { key: Buffer.alloc(32, 7).toString('base64') },
  });
  await Promise.all(cluster.backends.map((backend) => backend.start()));
  for (const { process } of cluster.nodes) {
    process.code = clone;
    process.start();
  }
  await Promise.all(cluster.nodes.map((node) => node.waitReady()));
  await cluster.countedIn();
  const leader = await cluster.leader();
  const [other] = await cluster.followers();
  const watcher = new AbortController();
  const events: Facts = {};
  const watching = watch(leader, events, watcher.signal);
  await traffic(leader);
  const requests = requestFacts((await leader.call('GET', '/openapi.json')).body);
  if (requests['GET /v1/steering'] !== undefined) await addSteering(leader);
  const { body: metrics } = await leader.call('GET', '/metrics');
  const answers = await ask(leader, other?.id ?? '', requests);
  await waitFor('the last event', () => EVENTS.every((name) => events[name] !== undefined));
  watcher.abort();
  await watching;
  const log = await waitFor('the access log', () => accessLogFacts(leader.process.output));
  return { requests, answers, events, metrics: metricFacts(metrics), 'access-log': log };
}

function document(backends: readonly BackendThread[], deadPort: number): object {
  const health = { path: '/ready', intervalMs: 500, timeoutMs: 500 };
  const all = backends.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}` }));
  const routes = [{ match: { pathPrefix: '/retried' }, pool: 'half' }, { pool: 'api' }];
  return {
    listeners: [
      { name: 'web', port: 8080, protocol: 'http', accessLog: { sampleRatio: 1 }, routes },
      { name: 'shop', port: 8081, protocol: 'https', tls: { certificates: ['site'] }, routes: [{ pool: 'api' }] },
    ],
    pools: [
      { name: 'api', health, affinity: { type: 'header', name: 'x-user' }, outlier: {}, backends: all },
      // Every second request is tried again: some metrics have their labels from what happened.
      {
        name: 'half',
        health: { protocol: 'none' },
        backends: [{ id: 'x1', address: `127.0.0.1:${deadPort}` }, ...all],
      },
    ],
    certificates: [{ name: 'site', ...CERTIFICATE_ONE }],
  };
}

/** Sessions, retries, and errors of our own. */
async function traffic({ webPort, call }: ClusterNode): Promise<void> {
  const get = (path: string, user: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${webPort}${path}`, { headers: { 'x-user': user, connection: 'close' } });
  for (let at = 0; at < USERS; at += 1) {
    await get('/', `user-${at}`);
    await get('/retried', '');
  }
  await new Promise((done) => {
    const socket = connect(webPort, '127.0.0.1', () => socket.end('GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n'));
    socket.resume().once('close', done);
  });
  await waitFor('pins', async () => (await call('GET', '/v1/sessions')).body.items.length === USERS);
}

/** No machine is on the network of the address, so nothing on this machine changes. */
async function addSteering({ call }: ClusterNode): Promise<void> {
  const steering = {
    addresses: [{ name: 'web', address: '198.51.100.1/24' }],
    dns: { port: 8084, zones: [{ name: 'lb.test', records: [{ name: 'www', nodes: true }] }] },
  };
  const { body: config } = await call('GET', '/v1/config');
  const { status, body } = await call('PUT', '/v1/config?wait=all', { body: { ...config, steering } });
  if (status !== 200) throw new Error(`steering was rejected: ${JSON.stringify(body)}`);
  const hasReported = async (): Promise<boolean> => (await call('GET', '/v1/steering')).body.nodes.length > 0;
  await waitFor('the steering reports', hasReported);
}

async function ask({ id, call }: ClusterNode, other: string, requests: Facts): Promise<Facts> {
  const answers: Facts = {};
  const revision = (await call('GET', '/v1/config/history')).body.items.at(-1).revision as number;
  const names: Record<string, string> = { leader: id, other, revision: String(revision) };
  const fill = (text: string): string =>
    text.replace(
      /":(revision|token)"|:(leader|other|revision|token)\b/g,
      (_, quoted, bare) => names[quoted ?? bare] ?? '',
    );
  const faults: string[] = [];
  for (const [method, path, status, send = {}] of QUESTIONS) {
    const question = `${method} ${path}`;
    const route = question.split('?')[0]?.replace(/\{[^}]+\}/g, '{}') ?? '';
    if (requests[route] === undefined) continue;
    const filled = send.body === undefined ? send : { ...send, body: JSON.parse(fill(JSON.stringify(send.body))) };
    const asked = async (): Promise<void> => {
      const reply = await call(method, fill(path).replace(/[{}]/g, ''), filled);
      if (reply.status !== status) throw new Error(`${reply.status} ${JSON.stringify(reply.body)}`);
      // Of the parameters nothing is told; what differs by them has its status or its fields.
      addAnswer(answers, `${route} ${status}`, reply.body);
      if (route === 'POST /v1/leases/{}' && status === 200) names['token'] = String(reply.body.token);
    };
    const hasAnswer = (): Promise<boolean> => asked().then(() => true);
    await waitFor(`${status}`, hasAnswer, { everyMs: 100, timeoutMs: ANSWER_MS }).catch((error: unknown) => {
      faults.push(`${question}: ${errorText(error)}`);
    });
  }
  // What is in a backup is for `restore` alone, which the upgrade test holds to it.
  for (const name of Object.keys(answers)) if (/^GET \/v1\/backup \d+\.\w+[.[]/.test(name)) delete answers[name];
  if (faults.length > 0) throw new Error(faults.join('\n'));
  return answers;
}

/** Everything since the cluster was formed, until told to stop. */
async function watch({ api }: ClusterNode, events: Facts, signal: AbortSignal): Promise<void> {
  const stream = await fetch(`http://${api}/v1/watch?from=0&sessions=true`, { signal });
  let text = '';
  try {
    for await (const part of stream.body ?? []) {
      text += Buffer.from(part).toString('utf8');
      const whole = text.split('\n\n');
      text = whole.pop() ?? '';
      for (const event of whole) {
        const [, type, data] = /event: (\w+)\ndata: (.*)/.exec(event) ?? [];
        if (type !== undefined) addAnswer(events, type, JSON.parse(data ?? 'null'));
      }
    }
  } catch {
    // It was told to stop, or its node has ended: whoever waits for events names those that are missing.
  }
}
