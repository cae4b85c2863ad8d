/** Tests which sockets a port gets for each combination of bind address, listener addresses and virtual addresses. */
import { expect, test } from 'vitest';
import { type PortInputs, PortPlan } from './port-plan.ts';

const [IPV4, IPV6] = ['10.0.0.100', 'fd00::100'];
const FALLBACK = { name: 'rest', addresses: [], isProxied: true };
const WITH_ADDRESSES = { name: 'own', addresses: [IPV4, IPV6], isProxied: true };

const plan = (inputs: Partial<PortInputs>): PortPlan =>
  new PortPlan({
    listeners: [FALLBACK],
    virtualAddresses: [IPV4, IPV6],
    bindAddress: '0.0.0.0',
    transport: 'tcp',
    seesLocalAddress: true,
    virtualBinding: 'direct',
    ...inputs,
  });

const sockets = (inputs: Partial<PortInputs>): Record<string, string> =>
  Object.fromEntries(
    plan(inputs)
      .sockets()
      .map(({ host, requiredBy }) => [host, requiredBy.join()]),
  );

test('a listener without addresses also serves virtual addresses only if the bind address is a wildcard', () => {
  expect(sockets({})).toEqual({ '0.0.0.0': 'rest', '::': '' });
  expect([plan({}).listenerAt(IPV6), plan({}).listenerAt('fd00::11')]).toEqual(['rest', null]);
  expect(sockets({ bindAddress: '::' })).toEqual({ '::': 'rest' });
  expect(sockets({ bindAddress: '10.0.0.11' })).toEqual({ '10.0.0.11': 'rest' });
});

test('skips the local address lookup if a listener has the port to itself', () => {
  expect(plan({}).isShared('0.0.0.0')).toBe(false);
  expect(plan({ listeners: [FALLBACK, WITH_ADDRESSES] }).isShared('0.0.0.0')).toBe(true);
});

test('addresses get their own sockets unless a wildcard socket covers them', () => {
  for (const inputs of [{}, { transport: 'udp' }] as const) {
    expect(sockets({ ...inputs, listeners: [WITH_ADDRESSES] })).toEqual({ [IPV4]: 'own', [IPV6]: 'own' });
    expect(sockets({ ...inputs, listeners: [WITH_ADDRESSES, FALLBACK] })).toEqual({
      '0.0.0.0': 'rest,own',
      [IPV6]: 'own',
    });
  }
});

test('diverts the virtual addresses of a listener, except for a UDP range', () => {
  const inputs = { listeners: [WITH_ADDRESSES], virtualAddresses: [IPV4], virtualBinding: 'diverted' } as const;
  expect([sockets(inputs), plan(inputs).divertedTcp]).toEqual([{ [IPV6]: 'own' }, [IPV4]]);
  const udp = plan({ ...inputs, transport: 'udp' });
  const range = plan({ ...inputs, transport: 'udp', listeners: [{ ...WITH_ADDRESSES, lastPort: 2_000 }] });
  expect([udp.isHidden(IPV4), udp.isHidden(IPV6), range.isHidden(IPV4)]).toEqual([true, false, false]);
});

test('binds a wildcard socket if absent addresses cannot be bound, but serves no other address on it', () => {
  const inputs = { listeners: [WITH_ADDRESSES], virtualBinding: 'wildcard' } as const;
  expect(sockets(inputs)).toEqual({ '0.0.0.0': 'own', '::': 'own' });
  const exclusive = plan(inputs);
  expect([exclusive.isShared('0.0.0.0'), exclusive.listenerAt('10.0.0.11'), exclusive.isWorthKeeping(IPV4)]).toEqual([
    true,
    null,
    false,
  ]);
});

test('addresses of a kernel listener do not fall back to another listener', () => {
  const withKernel = plan({ listeners: [FALLBACK, { ...WITH_ADDRESSES, isProxied: false }] });
  expect([withKernel.listenerAt(IPV4), withKernel.listenerAt('10.0.0.11')]).toEqual([null, 'rest']);
});

test('without IP_PKTINFO, each virtual address gets a UDP socket', () => {
  expect(sockets({ transport: 'udp', seesLocalAddress: false })).toEqual({ '0.0.0.0': 'rest', [IPV4]: '', [IPV6]: '' });
});
