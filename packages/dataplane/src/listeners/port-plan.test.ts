/** The sockets that a port gets for each combination of bind address, listener addresses and virtual addresses. */
import { expect, test } from 'vitest';
import { IMPLICIT_SOCKETS_MAX_COUNT } from './limits.ts';
import { type PortInputs, PortPlan } from './port-plan.ts';

const [FOUR, SIX] = ['10.0.0.100', 'fd00::100'];
const REST = { name: 'rest', addresses: [], isProxied: true };
const OWN = { name: 'own', addresses: [FOUR, SIX], isProxied: true };
const virtual = (mode: 'single' | 'anycast', ips = [FOUR, SIX]) => ips.map((ip) => ({ ip, mode }));

const plan = (inputs: Partial<PortInputs>): PortPlan =>
  new PortPlan({
    listeners: [REST],
    virtualAddresses: virtual('single'),
    bindAddress: '0.0.0.0',
    transport: 'tcp',
    seesLocalAddress: true,
    ...inputs,
  });

const sockets = (inputs: Partial<PortInputs>): Record<string, string> =>
  Object.fromEntries(
    plan(inputs)
      .sockets()
      .map(({ host, requiredBy }) => [host, requiredBy.join()]),
  );

test('a listener without addresses extends a wildcard bind address to virtual addresses, but not a specific one', () => {
  expect(sockets({})).toEqual({ '0.0.0.0': 'rest', [SIX]: '' });
  expect(sockets({ bindAddress: '::' })).toEqual({ '::': 'rest' });
  expect(sockets({ bindAddress: '10.0.0.11' })).toEqual({ '10.0.0.11': 'rest' });
});

test('a listener that has its port to itself needs no local address per connection', () => {
  expect(plan({}).isShared('0.0.0.0')).toBe(false);
  expect(plan({ listeners: [REST, OWN] }).isShared('0.0.0.0')).toBe(true);
});

test('addresses get their own sockets unless a wildcard socket covers them', () => {
  expect(sockets({ listeners: [OWN] })).toEqual({ [FOUR]: 'own', [SIX]: 'own' });
  expect(sockets({ listeners: [OWN, REST] })).toEqual({ '0.0.0.0': 'rest,own', [SIX]: 'own' });
});

test('TCP on an anycast address gets a wildcard socket that serves no other address', () => {
  const inputs = { listeners: [OWN], virtualAddresses: virtual('anycast') };
  expect(sockets(inputs)).toEqual({ '0.0.0.0': 'own', '::': 'own' });
  expect(sockets({ ...inputs, transport: 'udp' })).toEqual({ [FOUR]: 'own', [SIX]: 'own' });
  expect(plan(inputs).isWorthKeeping(FOUR)).toBe(false);
  const extended = plan({ virtualAddresses: virtual('anycast') });
  expect([extended.isShared('::'), extended.listenerAt(SIX), extended.listenerAt('fd00::11')]).toEqual([
    true,
    'rest',
    null,
  ]);
});

test('many virtual addresses of the other family share one socket', () => {
  const ips = Array.from({ length: IMPLICIT_SOCKETS_MAX_COUNT + 1 }, (_, at) => `fd00::${at + 1}`);
  expect(sockets({ virtualAddresses: virtual('single', ips) })).toEqual({ '0.0.0.0': 'rest', '::': '' });
});

test('addresses of a kernel listener do not fall back to another listener', () => {
  const withKernel = plan({ listeners: [REST, { ...OWN, isProxied: false }] });
  expect([withKernel.listenerAt(FOUR), withKernel.listenerAt('10.0.0.11')]).toEqual([null, 'rest']);
});

test('without IP_PKTINFO, each virtual address gets a UDP socket', () => {
  expect(sockets({ transport: 'udp', seesLocalAddress: false })).toEqual({ '0.0.0.0': 'rest', [FOUR]: '', [SIX]: '' });
});
