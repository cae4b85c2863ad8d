/** The sockets that a port gets for each combination of bind address, listener addresses and virtual addresses. */
import { expect, test } from 'vitest';
import { type PortInputs, PortPlan } from './port-plan.ts';

const [FOUR, SIX] = ['10.0.0.100', 'fd00::100'];
const REST = { name: 'rest', addresses: [], isProxied: true };
const OWN = { name: 'own', addresses: [FOUR, SIX], isProxied: true };

const plan = (inputs: Partial<PortInputs>): PortPlan =>
  new PortPlan({
    listeners: [REST],
    virtualAddresses: [FOUR, SIX],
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
  expect(sockets({})).toEqual({ '0.0.0.0': 'rest', '::': '' });
  expect([plan({}).listenerAt(SIX), plan({}).listenerAt('fd00::11')]).toEqual(['rest', null]);
  expect(sockets({ bindAddress: '::' })).toEqual({ '::': 'rest' });
  expect(sockets({ bindAddress: '10.0.0.11' })).toEqual({ '10.0.0.11': 'rest' });
});

test('a listener that has its port to itself needs no local address per connection', () => {
  expect(plan({}).isShared('0.0.0.0')).toBe(false);
  expect(plan({ listeners: [REST, OWN] }).isShared('0.0.0.0')).toBe(true);
});

test('addresses get their own sockets unless a wildcard socket covers them', () => {
  for (const inputs of [{ virtualAddresses: [] }, { transport: 'udp' }] as const) {
    expect(sockets({ ...inputs, listeners: [OWN] })).toEqual({ [FOUR]: 'own', [SIX]: 'own' });
    expect(sockets({ ...inputs, listeners: [OWN, REST] })).toEqual({ '0.0.0.0': 'rest,own', [SIX]: 'own' });
  }
});

test('TCP on a virtual address gets a wildcard socket, which handovers need, and serves no other address on it', () => {
  expect(sockets({ listeners: [OWN] })).toEqual({ '0.0.0.0': 'own', '::': 'own' });
  const own = plan({ listeners: [OWN] });
  expect([own.isShared('0.0.0.0'), own.listenerAt('10.0.0.11'), own.isWorthKeeping(FOUR)]).toEqual([true, null, false]);
});

test('addresses of a kernel listener do not fall back to another listener', () => {
  const withKernel = plan({ listeners: [REST, { ...OWN, isProxied: false }] });
  expect([withKernel.listenerAt(FOUR), withKernel.listenerAt('10.0.0.11')]).toEqual([null, 'rest']);
});

test('without IP_PKTINFO, each virtual address gets a UDP socket', () => {
  expect(sockets({ transport: 'udp', seesLocalAddress: false })).toEqual({ '0.0.0.0': 'rest', [FOUR]: '', [SIX]: '' });
});
