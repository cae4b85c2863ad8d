/** Tests the reasons that the status shows for an unresponsive peer. */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { Peers } from './peers.ts';

it('describes timeouts and refused connections to a peer in readable words', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const closed = createServer().listen(0, '127.0.0.1');
  await once(closed, 'listening');
  const [silentApi = '', closedApi = ''] = [silent, closed].map(
    (server) => `127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  await new Promise((settle) => void closed.close(settle));
  const others = [
    { id: 'n2', api: silentApi },
    { id: 'n3', api: closedApi },
  ];
  const peers = new Peers(
    () => others,
    () => null,
  );
  await peers.refresh();
  expect(peers.view('n2').reasons).toEqual(['does not respond: timed out after 1000 ms']);
  expect(peers.view('n3').reasons).toEqual(['does not respond: connection refused']);
  peers.close();
  silent.close();
});
