/** Tests network failures between two live processes, using a relay that drops data or connections. */
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AddressInfo, Server, Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import type { Place } from '../driver/ports.ts';
import { isUp, startEndpoint } from '../testing/transport-suite.ts';
import type { Endpoint } from '../testing/transport-suite.ts';
import { IDLE_TIMEOUT_MS, RESET_IDLE_MAX_MS } from './limits.ts';
import { TcpTransport } from './tcp-transport.ts';

const closers: (() => Promise<void>)[] = [];

afterEach(async () => {
  await Promise.all(closers.splice(0).map((close) => close()));
});

async function node(replica: string, advertise?: Place): Promise<Endpoint> {
  const transport = new TcpTransport({
    listen: { host: '127.0.0.1', port: 0 },
    clusterName: 'test',
    clusterId: 'c1',
    replica,
    secret: 'secret',
    ...(advertise === undefined ? {} : { advertise }),
  });
  closers.push(() => transport.close());
  await transport.listen();
  const address = { replica, host: '127.0.0.1', port: transport.port };
  return startEndpoint(
    { create: () => Promise.resolve({ transport, address }), destroy: () => transport.close() },
    replica,
  );
}

/** A TCP relay that can limit its bandwidth, discard all data or close all of its connections. */
class Relay {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #silent = false;

  /** The port to forward to. */
  port = 0;
  /** The bandwidth of each connection. */
  bytesPerMs = Infinity;
  acceptedCount = 0;

  constructor() {
    this.#server = createServer((inbound) => {
      this.acceptedCount += 1;
      const outbound = connect({ host: '127.0.0.1', port: this.port });
      for (const [from, to] of [
        [inbound, outbound],
        [outbound, inbound],
      ] as const) {
        this.#sockets.add(from);
        from.on('data', (bytes) => {
          if (!this.#silent) to.write(bytes);
          if (this.bytesPerMs === Infinity) return;
          from.pause();
          setTimeout(() => from.resume(), bytes.length / this.bytesPerMs);
        });
        from.on('error', () => undefined);
        from.on('close', () => {
          this.#sockets.delete(from);
          to.destroy();
        });
      }
    });
    closers.push(async () => {
      this.cut();
      await new Promise<void>((resolve) => this.#server.close(() => resolve()));
    });
  }

  async listen(): Promise<number> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    return (this.#server.address() as AddressInfo).port;
  }

  setSilent(silent: boolean): void {
    this.#silent = silent;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Starts two nodes. The first reaches the second through a relay. */
async function pair(): Promise<{ a: Endpoint; b: Endpoint; relay: Relay }> {
  const relay = new Relay();
  const port = await relay.listen();
  const [a, b] = [await node('n1#a'), await node('n2#b', { host: '127.0.0.1', port })];
  relay.port = b.address.port;
  a.transport.setPeers([{ ...b.address, port }]);
  b.transport.setPeers([a.address]);
  await waitFor('both links', () => isUp(a, 'n2#b') && isUp(b, 'n1#a'));
  return { a, b, relay };
}

test('does not report a reset if the connection breaks but the peer is alive', async () => {
  const { a, relay } = await pair();
  relay.cut();
  await waitFor('the link to be back', () => a.links.length >= 3 && isUp(a, 'n2#b'));
  expect(a.links).toEqual(['up n2#b', 'down n2#b', 'up n2#b']);
});

test('closes an unresponsive connection and reconnects when the network recovers', async () => {
  const { a, relay } = await pair();
  relay.setSilent(true);
  await waitFor('the loss', () => a.links.includes('down n2#b'));
  relay.setSilent(false);
  await waitFor('the link to be back', () => isUp(a, 'n2#b'));
  expect(a.links).not.toContain('down n2#b reset');
});

test('does not report a reset if the peer closes the connection after a network outage', async () => {
  const { a, relay } = await pair();
  relay.setSilent(true);
  await sleep(RESET_IDLE_MAX_MS + 50);
  relay.cut();
  await waitFor('the loss', () => !isUp(a, 'n2#b'));
  expect(a.links.at(-1)).toBe('down n2#b');
});

test('delivers a message that takes longer than the idle timeout, while control messages overtake it', async () => {
  const { a, b, relay } = await pair();
  await waitFor('the bulk lane', () => a.transport.send('n2#b', { type: 'timeout-now', term: 1 }, 'bulk'));
  await waitFor('its first message', () => b.messages.shift());
  const { acceptedCount } = relay;
  const data = Buffer.alloc(2_000_000);
  relay.bytesPerMs = data.length / (1.5 * IDLE_TIMEOUT_MS);
  a.transport.send('n2#b', { type: 'forward', term: 1, proposals: [{ seq: 1, data }] }, 'bulk');
  a.transport.send('n2#b', { type: 'timeout-now', term: 2 }, 'control');
  await waitFor('both messages', () => b.messages.length === 2);
  expect(b.messages.map(({ message }) => message.type)).toEqual(['timeout-now', 'forward']);
  expect(relay.acceptedCount).toBe(acceptedCount);
});
