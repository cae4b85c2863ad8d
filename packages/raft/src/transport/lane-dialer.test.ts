/** Tests events that arrive while the handshake of a dial is in progress. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger, systemClock, systemRandom } from '../driver/system.ts';
import { startEndpoint } from '../testing/transport-suite.ts';
import { LaneDialer } from './lane-dialer.ts';
import { DIAL_STALE_MS, FRAME_CONTROL_MAX_BYTES, QUEUE_CONTROL_MAX_BYTES } from './limits.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { Refusals } from './refusals.ts';
import { TcpTransport } from './tcp-transport.ts';

test('completes a slow handshake although the peer connects to this node meanwhile', async () => {
  const cluster = { clusterName: 'test', clusterId: 'c1' };
  const listen = { host: '127.0.0.1', port: 0 };
  const transport = new TcpTransport({ ...cluster, listen, replica: 'n2#b', secret: '' });
  onTestFinished(() => transport.close());
  await transport.listen();
  const address = { ...listen, replica: 'n2#b', port: transport.port };
  await startEndpoint(
    { create: () => Promise.resolve({ transport, address }), destroy: () => transport.close() },
    'n2#b',
  );
  transport.setPeers([{ ...address, replica: 'n1#a' }]);
  let skippedMs = 0;
  const dialer = new LaneDialer({
    local: {
      ...cluster,
      replica: 'n1#a',
      address: listen,
      confIndex: 0,
      secrets: [''],
      session: 'session',
      allowsPlaintext: false,
      tls: undefined,
      clock: { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs },
      random: systemRandom,
      refusals: new Refusals(silentLogger, {}, systemClock.nowMs),
    },
    replica: 'n2#b',
    addresses: new PeerAddresses([address]),
    channel: 'control',
    maxFrameBytes: FRAME_CONTROL_MAX_BYTES,
    maxQueueBytes: QUEUE_CONTROL_MAX_BYTES,
    onUp: () => undefined,
    onDown: () => undefined,
  });
  onTestFinished(() => dialer.close());
  transport.screenPeers(() => {
    skippedMs += DIAL_STALE_MS + 1;
    dialer.redialNow();
    return true;
  });
  dialer.start();
  await waitFor('the connection', () => dialer.connection !== null);
  expect(skippedMs).toBeGreaterThan(0);
});
