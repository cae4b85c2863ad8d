/** Tests which services the kernel engine gets, and which backends receive new connections or keep existing ones. */
import { describe, expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { readConfig } from '../configuration/state/reads.ts';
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
  const label = (takesNew: boolean, keepsOpen: boolean): string => (takesNew ? 'new' : keepsOpen ? 'open' : 'none');
  return Object.fromEntries(
    (service?.backends ?? []).map(({ id, takesNew, keepsOpen }) => [id, label(takesNew, keepsOpen)]),
  );
};

describe('kernel services', () => {
  it('applies the health overlay in both directions', () => {
    const log = cluster();
    log.observe('n1', false, 'db/b2');
    const [service] = kernelServices(log.state, { down: [{ pool: 'db', id: 'b1' }], up: [{ pool: 'db', id: 'b2' }] });
    expect(service?.backends.filter(({ takesNew }) => takesNew).map(({ id }) => id)).toEqual(['b2']);
  });

  it('gives a withheld backend no connections, even if the pool fails open', () => {
    const withheld = new Map([['db', new Set(['b1', 'b2'])]]);
    const [service] = kernelServices(cluster({ failOpen: true }).state, undefined, withheld);
    expect(service?.backends.map(({ takesNew }) => takesNew)).toEqual([false, false]);
  });

  it('serves a virtual address with the backends that have an IP address of the same family and the same port', () => {
    const log = cluster();
    expect(kernelServices(log.state)).toMatchObject([
      { listener: 'db', engine: 'auto', port: 5432, isV6: false, addresses: ['10.0.0.100'], isBySource: false },
    ]);
    expect(backendsOf(log)).toEqual({ b1: 'new', b2: 'new' });
    expect(kernelServices(cluster({ affinity: { type: 'source-ip' } }).state)[0]?.isBySource).toBe(true);
  });

  it.each([{ allow: ['10.0.0.0/8'] }, { deny: ['10.0.0.9'] }, { lastPort: 5433 }])(
    'leaves a listener with %j to the proxy',
    (listener) => {
      expect(kernelServices(cluster({}, listener).state)).toEqual([]);
    },
  );

  it('does not serve the gateway address, and allows other backend ports in gateway mode', () => {
    const log = cluster({}, { engine: 'auto' });
    const addresses = ['db', 'inner'].map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` }));
    log.run({ type: 'config.replace', document: { ...readConfig(log.state), steering: { addresses } } });
    log.run({ type: 'resource.patch', kind: 'listener', name: 'db', patch: { gateway: 'inner' } });
    const [service] = kernelServices(log.state);
    expect(service).toMatchObject({ isRouted: true, addresses: ['10.0.0.100'] });
    expect(service?.backends.map(({ id, port }) => [id, port])).toContainEqual(['other-port', 5433]);
  });

  it('gives a listener its own addresses, or else those that no other listener on its port claims', () => {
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
    expect(
      Object.fromEntries(kernelServices(log.state).map((service) => [service.listener, service.addresses])),
    ).toEqual({
      own: ['10.0.0.100'],
      rest: ['10.0.0.102'],
      udp: ['10.0.0.100', '10.0.0.101', '10.0.0.102'],
    });
  });

  it('keeps serving an empty pool, so that its connections are reset, unless the proxy can take over', () => {
    expect(kernelServices(cluster({ backends: [] }, { engine: 'kernel' }).state)).toMatchObject([{ backends: [] }]);
    expect(kernelServices(cluster({ backends: [] }).state)).toEqual([]);
  });

  it('applies the configured connection limits, and none by default', () => {
    expect(kernelServices(cluster().state)).toMatchObject([{ maxConnections: 0, maxPerBackend: 0 }]);
    const { state } = cluster({ upstream: { maxConnections: 10 } }, { maxConnections: 15 });
    expect(kernelServices(state)).toMatchObject([{ maxConnections: 15, maxPerBackend: 10 }]);
  });

  it('leaves a listener to the proxy if it needs a feature that the kernel engine lacks', () => {
    const log = cluster({ upstream: { proxyProtocol: 'v2' } }, { engine: 'auto' });
    expect(kernelServices(log.state)).toEqual([]);
  });

  it('sends new connections only to enabled backends, and keeps existing ones until the backend is down', () => {
    const log = cluster();
    log.observe('n1', true, 'db/b1', 'db/b2');
    log.run({ type: 'backend.set', pool: 'db', id: 'b1', state: 'draining' });
    expect(backendsOf(log)).toEqual({ b1: 'open', b2: 'new' });
    log.observe('n1', false, 'db/b1', 'db/b2');
    expect(backendsOf(log)).toEqual({ b1: 'none', b2: 'none' });
  });

  it('sends connections to backends that are down if the pool fails open', () => {
    const log = cluster({ failOpen: true });
    log.observe('n1', false, 'db/b1', 'db/b2');
    expect(backendsOf(log)).toEqual({ b1: 'new', b2: 'new' });
  });
});
