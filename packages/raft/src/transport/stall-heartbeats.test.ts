/** Tests the heartbeat thread with real connections. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { replicaName } from '../core/conf-change.ts';
import type { Clock } from '../driver/ports.ts';
import { systemClock } from '../driver/system.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { TEST_SECRET, TestCluster } from '../testing/cluster.ts';
import { RecordingMachine } from '../testing/recording-machine.ts';
import { startEndpoint } from '../testing/transport-suite.ts';
import { IDLE_TIMEOUT_MS, STALL_AFTER_MS, STALL_HEARTBEAT_EVERY_MS, WATCH_EVERY_MS } from './limits.ts';
import { TcpTransport } from './tcp-transport.ts';

async function startRelay(targetPort: () => number) {
  const host = '127.0.0.1';
  const sockets: Socket[] = [];
  const server = createServer((client) => {
    const upstream = connect(targetPort(), host);
    for (const socket of [client, upstream]) sockets.push(socket.on('error', () => client.destroy()));
    client.pipe(upstream).pipe(client);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, host), 'listening');
  const stopForwarding = (): void => {
    for (const socket of sockets) socket.unpipe();
  };
  return { address: { host, port: (server.address() as AddressInfo).port }, stopForwarding };
}

/** The sender has no driver that would report event loop turns, so its thread considers it blocked. */
async function connectBlockedSender() {
  const authority = await TestAuthority.create();
  const start = async (replica: string, maxStallMs: number) => {
    const relay = await startRelay((): number => transport.port);
    const credentials = { secret: 'first', tls: await authority.issue(replicaName(replica)) };
    const transport: TcpTransport = new TcpTransport({
      listen: { host: '127.0.0.1', port: 0 },
      advertise: relay.address,
      clusterName: 't',
      clusterId: 'c',
      replica,
      maxStallMs,
      ...credentials,
    });
    onTestFinished(() => transport.close());
    await transport.listen();
    const create = () => Promise.resolve({ transport, address: { ...relay.address, replica } });
    return { ...(await startEndpoint({ create, destroy: () => transport.close() }, replica)), transport, relay };
  };
  const [sender, receiver] = [await start('a#1', Infinity), await start('b#1', 0)];
  sender.transport.setPeers([receiver.address]);
  receiver.transport.setPeers([sender.address]);
  const receive = (isAnnounced: boolean): Promise<boolean> => {
    receiver.messages.length = 0;
    const matching = () =>
      receiver.messages.filter(({ message }) => message.type === 'busy' && message.forMs > 0 === isAnnounced);
    return waitFor('three heartbeats', () => matching().length >= 3);
  };
  await receive(false);
  return { sender, receiver, receive };
}

test('sends heartbeats again after the secret and the CA are replaced', async () => {
  const { sender, receiver, receive } = await connectBlockedSender();
  const authority = await TestAuthority.create();
  for (const { transport, replica } of [sender, receiver]) {
    transport.renewTls(await authority.issue(replicaName(replica)));
    transport.renewSecrets(['second']);
  }
  expect(await receive(false)).toBe(true);
});

test('keeps sending heartbeats while the connection with new credentials is not accepted yet', async () => {
  const { sender, receiver, receive } = await connectBlockedSender();
  const screen = vi.fn<() => boolean>(() => false);
  receiver.transport.screenPeers(screen);
  sender.transport.renewSecrets(['first', 'second']);
  await waitFor('a new connection', () => screen.mock.calls.length > 0);
  expect(await receive(false)).toBe(true);
});

test('keeps an announcement of long work in force during heartbeats, until the sender ends it', async () => {
  const { sender, receiver, receive } = await connectBlockedSender();
  for (const forMs of [600_000, 0]) {
    // A muted sender announces the full time, as older versions always do.
    sender.transport.muteStallHeartbeats(true);
    sender.transport.send(receiver.replica, { type: 'busy', term: 1, forMs }, 'control');
    sender.transport.muteStallHeartbeats(false);
    expect(await receive(forMs > 0)).toBe(true);
  }
});

test('suspends the idle timeouts only for a stall that is long enough to delay pongs', async () => {
  const { sender, receiver } = await connectBlockedSender();
  await waitFor('the link', () => receiver.links.at(-1) === 'up a#1');

  // The receiver gets no more pongs. The heartbeats still arrive, because the sender dials their connection.
  sender.relay.stopForwarding();
  receiver.links.length = 0;
  receiver.messages.length = 0;
  const beatCount = (IDLE_TIMEOUT_MS + 2 * WATCH_EVERY_MS) / STALL_HEARTBEAT_EVERY_MS;
  await waitFor('a stall beyond the idle timeout', () => receiver.messages.length > beatCount);
  expect(receiver.links).toEqual([]);
  await waitFor('a timeout despite short stalls', () => {
    sender.transport.expectTurn(-STALL_AFTER_MS);
    return receiver.links.includes('down a#1');
  });
});

test('keeps a blocked leader beyond the election timeout, but not if it stays blocked or steps down', async () => {
  let blocked = '';
  const deferred: (() => void)[] = [];
  // The members share one event loop. A driver does all its work in immediates, so deferring them blocks only one.
  const clock = (name: string): Clock => ({
    ...systemClock,
    immediate: (run) => systemClock.immediate(() => void (name === blocked ? deferred.push(run) : run())),
  });
  const cluster = await TestCluster.start({
    names: ['a', 'b', 'c'],
    machine: () => new RecordingMachine(),
    core: { electionMinMs: 1_000, electionMaxMs: 1_400 },
    maxStallMs: 3_000,
    clock,
  });
  onTestFinished(() => cluster.close());
  const lanes = new Set<string>();
  for (const { transport } of cluster.running) {
    transport.screenPeers(({ channel, from, to }) => {
      if (channel === 'heartbeat') lanes.add(from + to);
      return true;
    });
    // This makes the thread reconnect, in case its lanes are already open.
    transport.renewSecrets([TEST_SECRET, 'next']);
  }
  await waitFor('all heartbeat lanes', () => lanes.size === 6);
  const [leader, { node }] = [await cluster.leader(), await cluster.follower()];
  const { term } = node.status();

  blocked = leader.name;
  await waitFor('a long stall', () => node.status().staleMs > IDLE_TIMEOUT_MS || node.status().term > term);
  expect(node.status()).toMatchObject({ term, leader: leader.replica });
  await waitFor('an election', () => node.status().term > term);
  blocked = '';
  for (const run of deferred) run();

  // The next leader announces long work, stalls often, and steps down because it receives nothing.
  const next = await cluster.leader();
  const others = cluster.running.filter((member) => member !== next);
  next.node.announceBusy();
  const expectTurn = next.transport.expectTurn.bind(next.transport);
  next.transport.expectTurn = () => expectTurn(-STALL_AFTER_MS);
  for (const { transport } of others) {
    const send = transport.send.bind(transport);
    transport.send = (to, ...rest) => to === next.replica || send(to, ...rest);
    transport.expectTurn(600_000);
    transport.expectTurn = () => undefined;
  }
  await waitFor('a successor', () => others.some((member) => member.node.status().role === 'leader'));
});
