/** The choice of next hops while the addresses of an interface change. */
import { expect, test } from 'vitest';
import { addressesOn, interfaceWith, isReplaced, nextHops, NO_NEXT_HOPS } from './next-hop.ts';

test('keeps a next hop while its address exists, and then chooses another', () => {
  const first = nextHops('10.0.0.1', ['10.0.0.1', 'fe80::1', 'fd00::1'], NO_NEXT_HOPS);
  expect(first).toEqual({ ipv4: '10.0.0.1', ipv6: 'fd00::1' });
  expect(nextHops('10.0.0.1', ['10.0.0.1', 'fd00::2', 'fd00::1'], first)).toEqual(first);
  expect(nextHops('10.0.0.1', ['10.0.0.1', 'fd00::2'], first).ipv6).toBe('fd00::2');
  expect(nextHops('10.0.0.1', ['10.0.0.1', 'fe80::1'], first).ipv6).toBeNull();
});

test('distinguishes a replaced local address from a temporarily missing one', () => {
  expect(isReplaced('10.0.0.1', ['10.0.0.2'])).toBe(true);
  expect(isReplaced('10.0.0.1', ['10.0.0.2', '10.0.0.1'])).toBe(false);
  expect(isReplaced('10.0.0.1', ['fd00::1'])).toBe(false);
  expect(isReplaced('10.5.0.1', ['127.0.0.1'])).toBe(false);
  expect(isReplaced('fd00::1', ['fe80::1'])).toBe(false);
  expect(isReplaced('fe80::2', ['fe80::1'])).toBe(true);
});

test('counts labeled addresses as part of their interface', () => {
  const interfaces = { eth0: [{ address: 'fd00::1' }], 'eth0:1': [{ address: '10.0.0.1' }] };
  expect(addressesOn(interfaceWith('10.0.0.1', interfaces), interfaces)).toEqual(['fd00::1', '10.0.0.1']);
});

test('does not choose 127.0.0.1 or ::1 as the next hop of a session from the loopback interface', () => {
  const onLoopback = ['127.0.0.1', '10.5.0.1', '::1', 'fd05::1'];
  for (const local of ['10.5.0.1', 'fd05::1'])
    expect(nextHops(local, onLoopback, NO_NEXT_HOPS)).toEqual({ ipv4: '10.5.0.1', ipv6: 'fd05::1' });
});
