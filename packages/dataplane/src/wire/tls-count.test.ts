/** Tests the count of TLS connections, from which a thread estimates their memory. */
import { CERTIFICATE_ONE, freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { describeEachIo } from '../testing/each-io.ts';
import { listenOnLoopback } from '../testing/wire-server.ts';
import { dialTls } from './dial-tls.ts';
import { tlsConnectionsCount } from './tls-count.ts';
import type { Wire } from './wire.ts';

const OPTIONS = {
  credentials: { ca: undefined, client: undefined },
  name: 'localhost',
  verify: false,
  alpn: '',
  preface: null,
};

describeEachIo((io) => {
  test('counts both ends of a TLS connection until they close, and forgets one that is refused', async () => {
    const accepted: Wire[] = [];
    const server = await listenOnLoopback({ io, keyPair: CERTIFICATE_ONE }, (wire) => void accepted.push(wire));
    onTestFinished(() => server.close());
    const dial = (port: number) => dialTls({ host: '127.0.0.1', port }, OPTIONS, { received() {} });
    const before = tlsConnectionsCount();
    const dialed = dial(server.port);
    await waitFor('the handshake', () => accepted.length === 1);
    expect(tlsConnectionsCount()).toBe(before + 2);
    const [closedPort] = await freePorts(1);
    await new Promise((resolve) => void dial(closedPort!).once('error', resolve));
    for (const wire of [dialed, ...accepted]) wire.destroy();
    await waitFor('no connection to be counted', () => tlsConnectionsCount() === before);
  });
});
