/** Tests what the checks of a role conclude from a server that has no room for their connection. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { validatePool } from '@flotilla/shared/schema';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { probe } from './probe.ts';
import { Prober } from './prober.ts';

type Reply = 'wanted' | 'other' | 'full' | 'restarting';
/** With `unreachable`, the check times out. */
type Step = Reply | 'unreachable';

const message = (type: string, body: string) => `${type}\0\0\0${String.fromCharCode(body.length + 4)}${body}`;
const session = (isStandby: string) =>
  message('R', '\0\0\0\0') + message('S', `in_hot_standby\0${isStandby}\0`) + message('Z', 'I');
const info = (role: string) => `+PONG\r\n$${role.length + 5}\r\nrole:${role}\r\n`;

const POSTGRESQL = {
  wanted: session('off'),
  other: session('on'),
  full: message('E', 'C53300\0Msorry, too many clients already\0\0'),
  restarting: message('E', 'C57P03\0Mthe database system is starting up\0\0'),
};
const PGBOUNCER = { ...POSTGRESQL, full: message('E', 'C08P01\0Mno more connections allowed (max_client_conn)\0\0') };
const REDIS = {
  wanted: info('master'),
  other: info('slave'),
  full: '-ERR max number of clients reached\r\n',
  restarting: '-LOADING Redis is loading the dataset in memory\r\n',
};

/** Checks the servers of one pool. `stepOf` decides each result, and leaves a check unfinished by returning nothing. */
async function startChecks(
  ids: readonly string[],
  stepOf: (id: string) => Step | undefined,
  { replies, check, hasPassed }: { replies: Record<Reply, string>; check: object; hasPassed: boolean },
) {
  const steps = new Map<string, Step | undefined>();
  const opinions = new Map(ids.map((id) => [id, [] as string[]]));
  const counts = new Map(ids.map((id) => [id, 0]));
  const prober = new Prober({
    hasPassed: () => hasPassed,
    onOpinion: ({ backend, ok }) => void opinions.get(backend)!.push(ok ? 'up' : 'down'),
    probe(target, report) {
      const step = stepOf(target.backend);
      steps.set(target.backend, step);
      const done: typeof report = (...result) => {
        counts.set(target.backend, counts.get(target.backend)! + 1);
        report(...result);
      };
      if (step !== undefined && step !== 'unreachable') return probe(target, done);
      if (step !== undefined) setImmediate(done, { ok: false, latencyMs: 0, detail: 'timeout' }, 'ETIMEDOUT');
      return () => {};
    },
  });
  onTestFinished(() => prober.close());
  const pool = validatePool({ name: 'db', health: { ...check, unhealthyAfter: 2, healthyAfter: 2 } });
  if (!pool.ok) throw new Error(JSON.stringify(pool.errors));
  const health = { ...pool.value.health, intervalMs: 10, timeoutMs: 30_000 };
  const transport = { http2: false, proxyProtocol: 'none', tls: null } as const;
  const targets = ids.map(async (backend) => {
    const server = createServer((socket) => {
      const reply = replies[steps.get(backend) as Reply];
      socket.on('error', () => undefined).once('data', () => socket.write(reply, 'latin1'));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    return { pool: 'db', backend, health, secret: () => undefined, ...address, ...transport };
  });
  prober.setTargets(await Promise.all(targets));
  return {
    checksCount: (id: string) => counts.get(id)!,
    // A failure is reported again if its reason changes.
    opinionsOf: (id: string) =>
      opinions
        .get(id)!
        .filter((opinion, at, all) => opinion !== all[at - 1])
        .join(' '),
  };
}

/** Runs one check for each step. Returns the opinions that the node has reported. */
async function opinionsAfter(steps: Step[], replies: Record<Reply, string>, check: object, hasPassed: boolean) {
  const left = [...steps];
  const { checksCount, opinionsOf } = await startChecks(['b1'], () => left.shift(), { replies, check, hasPassed });
  await waitFor('all checks', () => checksCount('b1') === steps.length);
  return opinionsOf('b1');
}

/** Runs the steps of a second server while the first is full. Returns the opinions of the first. */
async function opinionsBeside(steps: Step[], replies: Record<Reply, string>, check: object) {
  const own: Step[] = ['wanted'];
  const [first = 'wanted', ...left] = steps;
  let isFull = false;
  const stepOf = (id: string) => (id === 'b1' ? (own.shift() ?? 'full') : isFull ? left.shift() : first);
  const { checksCount, opinionsOf } = await startChecks(['b1', 'b2'], stepOf, { replies, check, hasPassed: false });
  await waitFor('a full server', () => checksCount('b1') >= 2 && checksCount('b2') >= 2);
  isFull = true;
  await waitFor('the second server to come up', () => opinionsOf('b2').endsWith('down up'));
  const count = checksCount('b1');
  await waitFor('further checks', () => checksCount('b1') >= count + 3);
  return opinionsOf('b1');
}

describe.each([
  ['PostgreSQL', POSTGRESQL, { protocol: 'postgresql', role: 'primary' }],
  ['PgBouncer', PGBOUNCER, { protocol: 'postgresql', role: 'primary' }],
  ['Redis', REDIS, { protocol: 'redis', role: 'master' }],
])('%s', (_, replies, check) => {
  it.each<[title: string, before: Step[], hasPassed: boolean, opinions: string]>([
    ['stays up if it had the role', ['wanted'], false, 'up'],
    ['stays down if it had another role', ['other'], true, 'down'],
    ['stays up after one timeout', ['wanted', 'unreachable'], false, 'up'],
    ['stays down after an outage', ['wanted', 'unreachable', 'unreachable'], true, 'up down'],
    ['goes down if it has just reported another role', ['wanted', 'other'], true, 'up down'],
    ['goes down if it has just restarted', ['wanted', 'restarting'], true, 'up down'],
    ['stays up if it has confirmed its role after a restart', ['wanted', 'restarting', 'wanted'], false, 'up'],
    ['is up on a new node if the cluster has found it up', [], true, 'up'],
    ['is down if no node has seen its role', [], false, 'down'],
  ])('a full server %s', async (_title, before, hasPassed, opinions) => {
    expect(await opinionsAfter([...before, 'full', 'full', 'full'], replies, check, hasPassed)).toBe(opinions);
  });

  it.each<[title: string, steps: Step[], opinions: string]>([
    ['goes down if another is promoted', ['other', 'wanted', 'wanted'], 'up down'],
    ['goes down if another is promoted by a restart', ['other', 'restarting', 'wanted', 'wanted'], 'up down'],
    ['stays up if another with the same role returns', ['restarting', 'wanted', 'wanted'], 'up'],
  ])('a full server %s', async (_title, steps, opinions) => {
    expect(await opinionsBeside(steps, replies, check)).toBe(opinions);
  });
});

it('keeps a full standby up if another server becomes a standby', async () => {
  const replies = { ...POSTGRESQL, wanted: POSTGRESQL.other, other: POSTGRESQL.wanted };
  const check = { protocol: 'postgresql', role: 'standby' };
  expect(await opinionsBeside(['other', 'wanted', 'wanted'], replies, check)).toBe('up');
});
