/** Tests what the checks of a role conclude from a server that has no room for their connection. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { validatePool } from '@flotilla/shared/schema';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { probe } from './probe.ts';
import { Prober } from './prober.ts';

type Reply = 'wanted' | 'other' | 'full' | 'restarting';
/** With `unreachable`, the check times out. With `close` and `reset`, the server drops the connection. */
type Step = Reply | 'unreachable' | 'close' | 'reset';

const message = (type: string, body: string) => `${type}\0\0\0${String.fromCharCode(body.length + 4)}${body}`;
const LOGIN = message('R', '\0\0\0\0') + message('Z', 'I');
const session = (isStandby: string) => LOGIN + message('D', `\0\x01\0\0\0\x01${isStandby}`) + message('Z', 'I');
const info = (role: string) => `+PONG\r\n$${role.length + 5}\r\nrole:${role}\r\n`;

const POSTGRESQL = {
  wanted: session('f'),
  other: session('t'),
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
    onOpinion: ({ backend, ok, failure }) =>
      void opinions.get(backend)!.push(ok ? (failure ? 'full' : 'up') : failure!),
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
      const step = steps.get(backend);
      socket
        .on('error', () => undefined)
        .once('data', () => {
          if (step === 'close') socket.end();
          else if (step === 'reset') socket.resetAndDestroy();
          else socket.write(replies[step as Reply], 'latin1');
        });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    return { pool: 'db', backend, health, secret: () => undefined, ...address, ...transport };
  });
  prober.setTargets(await Promise.all(targets));
  return {
    checksCount: (id: string) => counts.get(id)!,
    isStopped: (id: string) => steps.get(id) === undefined,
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
async function opinionsBeside(steps: Step[], replies: Record<Reply, string>, check: object, rest: Step = 'full') {
  const own: Step[] = ['wanted'];
  const [first = 'wanted', ...left] = steps;
  let isFull = false;
  const stepOf = (id: string) => (id === 'b1' ? (own.shift() ?? rest) : isFull ? left.shift() : first);
  const { checksCount, isStopped, opinionsOf } = await startChecks(['b1', 'b2'], stepOf, {
    replies,
    check,
    hasPassed: false,
  });
  await waitFor('a full server', () => checksCount('b1') >= 3 && checksCount('b2') >= 2);
  isFull = true;
  await waitFor('the steps of the second server', () => isStopped('b2'));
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
    ['stays up if it had the role', ['wanted'], false, 'up full'],
    ['stays down if it had another role', ['other'], true, 'other-role'],
    ['stays up after one timeout', ['wanted', 'unreachable'], false, 'up full'],
    ['stays down after an outage', ['wanted', 'unreachable', 'unreachable'], true, 'up dead busy'],
    ['goes down if it has just reported another role', ['wanted', 'other'], true, 'up other-role'],
    ['goes down if it has just restarted', ['wanted', 'restarting'], true, 'up other-role'],
    ['stays up if it has confirmed its role after a restart', ['wanted', 'restarting', 'wanted'], false, 'up full'],
    ['is up on a new node if the cluster has found it up', [], true, 'full'],
    ['is down if no node has seen its role', [], false, 'busy'],
  ])('a full server %s', async (_title, before, hasPassed, opinions) => {
    expect(await opinionsAfter([...before, 'full', 'full', 'full'], replies, check, hasPassed)).toBe(opinions);
  });

  it.each<[title: string, steps: Step[], opinions: string]>([
    ['goes down if another is promoted', ['other', 'wanted', 'wanted'], 'up full other-role'],
    [
      'goes down if another is promoted by a restart',
      ['other', 'restarting', 'wanted', 'wanted'],
      'up full other-role',
    ],
    ['stays up if another with the same role returns', ['restarting', 'wanted', 'wanted'], 'up full'],
    ['stays up if another claims the role for less than healthyAfter', ['other', 'wanted', 'other'], 'up full'],
  ])('a full server %s', async (_title, steps, opinions) => {
    expect(await opinionsBeside(steps, replies, check)).toBe(opinions);
  });

  it.each<[title: string, steps: Step[], opinions: string]>([
    ['is busy if it closes them', ['wanted', 'close', 'close'], 'up busy'],
    ['is busy if it resets them', ['wanted', 'reset', 'reset'], 'up busy'],
    ['stays busy after one timeout', ['reset', 'unreachable', 'reset', 'unreachable', 'reset'], 'busy'],
    ['is dead once it times out', ['reset', 'unreachable', 'unreachable'], 'busy dead'],
    ['is not busy if it had another role', ['other', 'reset', 'reset'], 'other-role'],
  ])('a server that drops connections %s', async (_title, steps, opinions) => {
    expect(await opinionsAfter(steps, replies, check, false)).toBe(opinions);
  });

  it('doubts the role of a server that drops connections once another is promoted', async () => {
    expect(await opinionsBeside(['other', 'wanted', 'wanted'], replies, check, 'reset')).toBe('up busy other-role');
  });
});

it('counts a dropped connection as dead if the check is not that of a database', async () => {
  const check = { protocol: 'tcp', steps: [{ send: 'INFO', expect: 'role:master' }] };
  expect(await opinionsAfter(['wanted', 'reset', 'reset'], REDIS, check, false)).toBe('up dead');
});

it('keeps the connections of a pooler without a server, until another server is promoted', async () => {
  const replies = { ...POSTGRESQL, full: LOGIN + message('E', 'C08P01\0Mquery_wait_timeout\0\0') };
  const check = { protocol: 'postgresql', role: 'primary' };
  expect(await opinionsBeside(['other', 'wanted', 'wanted'], replies, check)).toBe('up busy other-role');
});

it('keeps a full standby up if another server becomes a standby', async () => {
  const replies = { ...POSTGRESQL, wanted: POSTGRESQL.other, other: POSTGRESQL.wanted };
  const check = { protocol: 'postgresql', role: 'standby' };
  expect(await opinionsBeside(['other', 'wanted', 'wanted'], replies, check)).toBe('up full');
});
