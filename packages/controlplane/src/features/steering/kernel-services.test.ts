/** What the kernel is to serve, from the replicated state: who gets new connections, and who keeps those that it has. */
import { describe, expect, it } from 'vitest';
import { readConfig } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { kernelServices } from './kernel-services.ts';

const BACKENDS = [
  { id: 'b1', address: '10.0.0.1:5432' },
  { id: 'b2', address: '10.0.0.2:5432' },
  { id: 'b3', address: '[fd00::3]:5432' },
  { id: 'other-port', address: '10.0.0.4:5433' },
  { id: 'name', address: 'db.internal:5432' },
];

function cluster(pool: object = {}, listener: object = {}): TestLog {
  const log = new TestLog();
  log.join('n1');
  const db = { name: 'db', port: 5432, protocol: 'tcp', engine: 'auto', routes: [{ pool: 'db' }], ...listener };
  const document = {
    listeners: [db, { name: 'web', port: 80, protocol: 'tcp', routes: [{ pool: 'db' }] }],
    pools: [{ name: 'db', health: { protocol: 'tcp' }, backends: BACKENDS, ...pool }],
    steering: { addresses: [{ name: 'db', address: '10.0.0.100/24' }] },
  };
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  return log;
}

const backendsOf = (log: TestLog): Record<string, string> => {
  const [service] = kernelServices(log.state);
  const word = (takesNew: boolean, keepsOpen: boolean): string => (takesNew ? 'new' : keepsOpen ? 'open' : 'none');
  return Object.fromEntries(
    (service?.backends ?? []).map(({ id, takesNew, keepsOpen }) => [id, word(takesNew, keepsOpen)]),
  );
};

describe('the kernel serves', () => {
  it('virtual addresses, by backends of the same family and port that have an address', () => {
    const log = cluster();
    expect(kernelServices(log.state)).toMatchObject([
      { listener: 'db', engine: 'auto', port: 5432, isV6: false, addresses: ['10.0.0.100'], isBySource: false },
    ]);
    expect(backendsOf(log)).toEqual({ b1: 'new', b2: 'new' });
    expect(kernelServices(cluster({ affinity: { type: 'source-ip' } }).state)[0]?.isBySource).toBe(true);
  });

  it('one address where answers pass a gateway, which is another one', () => {
    const log = cluster({}, { engine: 'auto' });
    const addresses = ['db', 'inner'].map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` }));
    log.run({ type: 'config.replace', document: { ...readConfig(log.state), steering: { addresses } } });
    log.run({ type: 'resource.patch', kind: 'listener', name: 'db', patch: { gateway: 'inner' } });
    const [service] = kernelServices(log.state);
    expect(service).toMatchObject({ isRouted: true, addresses: ['10.0.0.100'] });
    expect(service?.backends.map(({ id, port }) => [id, port])).toContainEqual(['other-port', 5433]);
  });

  it('its own addresses, or else those that no listener on its port has', () => {
    const log = cluster();
    const addresses = ['a', 'b', 'c'].map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` }));
    const common = { port: 5432, protocol: 'tcp', engine: 'auto', routes: [{ pool: 'db' }] };
    const listeners = [
      { ...common, name: 'own', addresses: ['a', '10.0.0.11'] },
      { ...common, name: 'proxied', engine: 'proxy', addresses: ['10.0.0.101'] },
      { ...common, name: 'rest' },
      { ...common, name: 'udp', protocol: 'udp' },
    ];
    log.run({ type: 'config.replace', document: { ...readConfig(log.state), listeners, steering: { addresses } } });
    expect(Object.fromEntries(kernelServices(log.state).map((one) => [one.listener, one.addresses]))).toEqual({
      own: ['10.0.0.100'],
      rest: ['10.0.0.102'],
      udp: ['10.0.0.100', '10.0.0.101', '10.0.0.102'],
    });
  });

  it('with the limits that somebody has set, and none by default', () => {
    expect(kernelServices(cluster().state)).toMatchObject([{ maxConnections: 0, maxPerBackend: 0 }]);
    const { state } = cluster({ upstream: { maxConnections: 10 } }, { maxConnections: 15 });
    expect(kernelServices(state)).toMatchObject([{ maxConnections: 15, maxPerBackend: 10 }]);
  });

  it('nothing that only the proxy can do', () => {
    const log = cluster({ upstream: { proxyProtocol: 'v2' } }, { engine: 'auto' });
    expect(kernelServices(log.state)).toEqual([]);
  });

  it('new connections by backends that are in service, and others as long as their backend lives', () => {
    const log = cluster();
    log.observe('n1', true, 'db/b1', 'db/b2');
    log.run({ type: 'backend.set', pool: 'db', id: 'b1', state: 'draining' });
    expect(backendsOf(log)).toEqual({ b1: 'open', b2: 'new' });
    log.observe('n1', false, 'db/b1', 'db/b2');
    expect(backendsOf(log)).toEqual({ b1: 'none', b2: 'none' });
  });

  it('all connections by backends that are down, where the pool fails open', () => {
    const log = cluster({ failOpen: true });
    log.observe('n1', false, 'db/b1', 'db/b2');
    expect(backendsOf(log)).toEqual({ b1: 'new', b2: 'new' });
  });
});
