/** Discovers backends through dnsmasq: addresses added later, answers too large for a datagram, and SRV records. */
import { mkdirSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Edge } from './edge.ts';
import { startOrigin } from './origin.ts';
import { ExternalServer, has, Scratch } from './tools.ts';

const MANY = 1_000;

describe.skipIf(!has('dnsmasq'))('dnsmasq', () => {
  const scratch = new Scratch();
  let server: ExternalServer;
  let edge: Edge;

  const host = (name: string, ...addresses: readonly string[]) =>
    scratch.file(`hosts/${name}`, addresses.map((address) => `${address} ${name}.test\n`).join(''));

  beforeAll(async () => {
    const origin = await startOrigin('origin');
    const [port = 0] = await freePorts(1);
    mkdirSync(join(scratch.directory, 'hosts'));
    host('one', '127.0.0.1');
    host('service', '127.0.0.1');
    host('many', ...Array.from({ length: MANY }, (_, at) => `10.1.${at >> 8}.${at & 255}`));
    const settings = [
      `port=${port}`,
      'listen-address=127.0.0.1',
      'bind-interfaces',
      'no-resolv',
      'no-hosts',
      'local=/test/',
      `hostsdir=${join(scratch.directory, 'hosts')}`,
      `srv-host=_http._tcp.test,service.test,${origin.port},1,5`,
      `user=${userInfo().username}`,
      'pid-file=',
    ];
    server = await ExternalServer.start('dnsmasq', ['-k', '-C', scratch.file('conf', settings.join('\n'))], [port]);
    const discover = { servers: [`127.0.0.1:${port}`], port: origin.port, refreshMinMs: 1_000 };
    const pool = (name: string, more: object = {}) => ({
      ports: [],
      pool: { discover: { ...discover, name, ...more } },
    });
    edge = await Edge.start({
      listeners: { web: { protocol: 'http', routes: [{ pool: 'srv' }] } },
      pools: {
        one: pool('one.test'),
        many: pool('many.test', { maxBackends: MANY }),
        srv: pool('_http._tcp.test', { type: 'srv', port: null }),
      },
    });
  });
  afterAll(async () => {
    await edge?.[Symbol.asyncDispose]();
    await server?.end();
    scratch.remove();
  });

  const countOf = async (pool: string) => {
    const { body } = await edge.node.call('GET', `/v1/pools/${pool}/backends`);
    return (body.items as unknown[]).length;
  };

  it('discovers a backend for each address, including 1,000 at once and one added later', async () => {
    await waitFor('all backends of the large pool', async () => (await countOf('many')) === MANY);
    await waitFor('the first backend', async () => (await countOf('one')) === 1);
    scratch.file('hosts/one-more', '127.0.0.2 one.test\n');
    await waitFor('the second backend', async () => (await countOf('one')) === 2);
  });

  it('sends requests to the host and port of an SRV record', async () => {
    await waitFor('the service', async () => (await countOf('srv')) === 1);
    const response = await fetch(`http://127.0.0.1:${edge.port('web')}/hello`);
    expect(await response.json()).toMatchObject({ name: 'origin', url: '/hello' });
  });
});
