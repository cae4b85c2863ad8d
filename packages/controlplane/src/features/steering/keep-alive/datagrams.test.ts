/** Tests on real sockets that keep-alive datagrams are accepted only from members of the same cluster. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { Datagrams } from './datagrams.ts';

it('accepts a datagram only if it is signed with the key of its sender and the ID of this cluster', async () => {
  const [port = 0] = await freePorts(1);
  const api = { host: '127.0.0.1', port };
  const member = generateKeyPairSync('ed25519');
  const key = member.publicKey.export({ format: 'jwk' }).x ?? '';
  const received = new Set<number>();
  const open = async (clusterId: string, privateKey: KeyObject, ownPort: number): Promise<Datagrams> => {
    const datagrams = new Datagrams({
      clusterId,
      privateKey,
      onMessage({ tokens }) {
        for (const token of tokens) received.add(token);
        return null;
      },
    });
    onTestFinished(() => datagrams.close());
    await datagrams.start({ ...api, port: ownPort });
    datagrams.setPeers([{ replica: 'n1#1', api, key }]);
    return datagrams;
  };
  await open('ours', member.privateKey, port);
  const senders = [
    await open('ours', generateKeyPairSync('ed25519').privateKey, 0),
    await open('another', member.privateKey, 0),
    await open('ours', member.privateKey, 0),
  ];
  await waitFor('the valid message', () => {
    for (const [token, sender] of senders.entries())
      sender.send(['n1#1'], { type: 'keep-alive', from: 'n1#1', sentMs: 1, tokens: [token] });
    return received.has(2);
  });
  expect([...received]).toEqual([2]);
});
