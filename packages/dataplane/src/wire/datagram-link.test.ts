/** Tests the connected UDP socket of each I/O implementation against a real peer. */
import { createSocket, type RemoteInfo } from 'node:dgram';
import { once } from 'node:events';
import { skipWithout, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { type DatagramLink, openDatagramLink } from './datagram-link.ts';
import { selectIo } from './io-loop.ts';

test.for(['epoll', 'node'] as const)('delivers or reports every datagram of a link with %s', async (io, context) => {
  skipWithout(context, 'node:ffi on Linux');
  selectIo(io);
  onTestFinished(() => void selectIo('node'));
  const peer = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => void peer.close());
  await once(peer, 'listening');
  const [lengths, errors]: [number[], unknown[]] = [[], []];
  let overflowCount = 0;
  const link = await new Promise<DatagramLink>((resolve, reject) => {
    openDatagramLink('127.0.0.1', peer.address().port, {
      opened: resolve,
      notOpened: reject,
      received: ({ length }) => void lengths.push(length),
      lost: ({ code }) => void errors.push(code),
      overflowed: (count) => void (overflowCount += count),
    });
  });
  onTestFinished(() => link.close());
  for (const length of [65_508, 0]) link.send(Buffer.alloc(length));
  const [, from] = (await once(peer, 'message')) as [Buffer, RemoteInfo];
  const longest = Buffer.alloc(65_507);
  for (let at = 0; at < 900; at++) peer.send(at === 0 ? '' : longest, from.port, from.address);
  await waitFor('all datagrams to be counted', () => lengths.length + overflowCount === 900);
  expect(overflowCount).toBeGreaterThan(0);
  expect([from.size, lengths.slice(0, 2), errors]).toEqual([0, [0, 65_507], ['EMSGSIZE']]);
});
