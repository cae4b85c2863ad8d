/** Tests that the kernel probes idle connections, by reading their timers from its table of sockets. */
import { readFileSync } from 'node:fs';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { describeEachIo } from '../testing/each-io.ts';
import { listenOnLoopback } from '../testing/wire-server.ts';
import { dialPlain } from './dial-plain.ts';
import { dialTls } from './dial-tls.ts';
import type { Wire } from './wire.ts';

const [ESTABLISHED, KEEPALIVE_TIMER] = ['01', '02'];
const TICKS_PER_SECOND = 100;

/** Returns the seconds until the next probe for each end of the connections to a port. An end without probes is left out. */
function probesDue(port: number): number[] {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'latin1')
    .split('\n')
    .flatMap((line) => {
      const [, local = '', remote = '', state, , timer = ''] = line.trim().split(/\s+/);
      const [kind, ticks = ''] = timer.split(':');
      const isOurs = state === ESTABLISHED && (local.endsWith(suffix) || remote.endsWith(suffix));
      return isOurs && kind === KEEPALIVE_TIMER ? Number.parseInt(ticks, 16) / TICKS_PER_SECOND : [];
    });
}

const IGNORE = { received() {} };
const TLS = { credentials: { ca: undefined, client: undefined }, name: 'localhost', verify: false, alpn: '' };
const DIALS = {
  plain: (host: string, port: number) => dialPlain({ host, port }, IGNORE),
  TLS: (host: string, port: number) => dialTls({ host, port }, { ...TLS, preface: null }, IGNORE),
  'TLS with a preface': (host: string, port: number) => dialTls({ host, port }, { ...TLS, preface: () => '' }, IGNORE),
};

describeEachIo((io) => {
  test('probes accepted and dialed connections within a minute', async (context) => {
    context.skip(process.platform !== 'linux', 'only Linux has /proc/net/tcp');
    const wires: Wire[] = [];
    const ports = new Map<string, number>();
    for (const [kind, dial] of Object.entries(DIALS))
      for (const host of ['127.0.0.1', 'localhost']) {
        const keyPair = kind === 'plain' ? undefined : CERTIFICATE_ONE;
        const server = await listenOnLoopback({ io, keyPair }, (wire) => void wires.push(wire));
        onTestFinished(() => server.close());
        wires.push(dial(host, server.port));
        ports.set(`${kind} to ${host}`, server.port);
      }
    onTestFinished(() => wires.forEach((wire) => wire.destroy()));
    for (const [name, port] of ports) {
      await waitFor(`probes at both ends of ${name}`, () => probesDue(port).length === 2);
      expect(Math.max(...probesDue(port)), name).toBeLessThanOrEqual(60);
    }
  });
});
