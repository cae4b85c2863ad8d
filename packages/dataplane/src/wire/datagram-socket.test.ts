/** Tests both implementations of the listening UDP socket. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { skipWithout } from '@flotilla/shared/testing';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type DatagramReceiver, openDgramSocket } from './datagram-socket.ts';
import { openPktinfoSocket } from './pktinfo-socket.ts';

const echo: DatagramReceiver = {
  received: (datagram, _key, peer) => peer().send(datagram),
  dropped: (reason) => expect.unreachable(reason),
  failed: (error) => expect.unreachable(error.message),
};

beforeEach((context) => skipWithout(context, 'node:ffi on Linux'));

describe.each([
  ['dgram', openDgramSocket, '127.0.0.2', false],
  ['dgram on the bind address', openDgramSocket, '127.0.0.2', true],
  ['IP_PKTINFO', openPktinfoSocket, '0.0.0.0', true],
  ['IP_PKTINFO on a dual-stack socket', openPktinfoSocket, '::', true],
])('%s', (_, open, host, isBindAddress) => {
  if (host === '::') beforeEach((context) => skipWithout(context, 'IPv6'));

  test.each([0, 1, 65_507])('echoes %i bytes from the address that the client used', async (length) => {
    const socket = await open({ host, port: 0, isBindAddress }, echo);
    const client = createSocket('udp4');
    onTestFinished(() => {
      socket.close();
      client.close();
    });
    const datagram = Buffer.alloc(length, 'abc');
    client.send(datagram, socket.port, '127.0.0.2');
    const [reply, from] = await once(client, 'message');
    expect([from.address, datagram.equals(reply)]).toEqual(['127.0.0.2', true]);
  });
});
