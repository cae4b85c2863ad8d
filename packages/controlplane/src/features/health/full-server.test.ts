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

/** Runs one check for each step. Returns the opinions that the node has reported. */
async function opinionsAfter(steps: Step[], replies: Record<Reply, string>, check: object, hasPassed: boolean) {
  let doneCount = 0;
  const server = createServer((socket) => {
    const reply = replies[steps[doneCount] as Reply];
    socket.on('error', () => undefined).once('data', () => socket.write(reply, 'latin1'));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const opinions: string[] = [];
  const prober = new Prober({
    hasPassed: () => hasPassed,
    onOpinion: ({ ok }) => void opinions.push(ok ? 'up' : 'down'),
    onProbe: () => void doneCount++,
    probe(target, done) {
      if (doneCount < steps.length && steps[doneCount] !== 'unreachable') return probe(target, done);
      if (doneCount < steps.length) setImmediate(done, { ok: false, latencyMs: 0, detail: 'timeout' }, 'ETIMEDOUT');
      return () => {};
    },
  });
  onTestFinished(() => {
    prober.close();
    server.close();
  });
  const pool = validatePool({ name: 'db', health: { ...check, unhealthyAfter: 2, healthyAfter: 2 } });
  if (!pool.ok) throw new Error(JSON.stringify(pool.errors));
  const health = { ...pool.value.health, intervalMs: 10, timeoutMs: 30_000 };
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const transport = { http2: false, proxyProtocol: 'none', tls: null } as const;
  prober.setTargets([{ pool: 'db', backend: 'b1', health, secret: () => undefined, ...address, ...transport }]);
  await waitFor('all checks', () => doneCount === steps.length);
  // A failure is reported again if its reason changes.
  return opinions.filter((opinion, at) => opinion !== opinions[at - 1]).join(' ');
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
});
