/** The sockets of BFD sessions, on loopback addresses. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { skipWithout, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { openTransport } from './transport.ts';

/** The port is fixed, so each test process uses its own addresses. */
const host = (last: number): string => `127.${100 + (process.pid % 100)}.${(process.pid >> 7) % 256}.${last}`;

function open(local: number, remote: number) {
  const received: string[] = [];
  const path = { address: host(remote), localAddress: host(local), interface: null };
  const transport = openTransport(path, null, (bytes) => received.push(bytes.toString()));
  onTestFinished(() => transport.close());
  return { transport, received };
}

test('accepts BFD packets only from its router with TTL 255', async (context) => {
  skipWithout(context, 'Linux');
  const [first, second, firstRouter, secondRouter] = [open(1, 2), open(1, 3), open(2, 1), open(3, 1)];
  const distant = createSocket('udp4').bind(0, host(2));
  onTestFinished(() => void distant.close());
  await once(distant, 'listening');
  distant.setTTL(254);
  await new Promise((resolve) => distant.send('routed', 3_784, host(1), resolve));
  secondRouter.transport.send(Buffer.from('second'));
  firstRouter.transport.send(Buffer.from('first'));
  await waitFor('both packets', () => first.received.includes('first') && second.received.includes('second'));
  expect([first.received, second.received]).toEqual([['first'], ['second']]);
  expect(first.transport.sourcePort).toBeGreaterThanOrEqual(49_152);
});
