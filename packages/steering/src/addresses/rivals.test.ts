/** Tests when the ARP messages of another machine count as a claim to an address. */
import { expect, it } from 'vitest';
import { Rivals } from './rivals.ts';

const [IP, MAC] = ['10.0.0.100', '02:00:00:00:00:09'];

/** Holds the address for `seconds`, while another machine sends ARP messages from it at the given seconds. */
function rivalAfter(seconds: number, claims: readonly number[], isRequest = true) {
  const rivals = new Rivals();
  for (let second = 0; second <= seconds; second++)
    rivals.observe([IP], claims.includes(second) ? [{ ip: IP, mac: MAC, isRequest }] : [], second * 1_000);
  return rivals.of(IP);
}

it('reports a machine that keeps claiming the address, until it has been silent for several probes', () => {
  expect(rivalAfter(20, [10, 15])).toEqual({ mac: MAC, isActive: true });
  expect(rivalAfter(20, [10, 15], false)).toEqual({ mac: MAC, isActive: false });
  expect(rivalAfter(60, [10, 15])).toBeNull();
});

it('ignores the previous holder just after a move, and a single burst', () => {
  expect([rivalAfter(20, [0, 1, 4]), rivalAfter(20, [10, 11, 12])]).toEqual([null, null]);
});

it('probes a bounded number of addresses at a time, and all of them in turn', () => {
  const rivals = new Rivals();
  const held = Array.from({ length: 20 }, (_, at) => `10.0.0.${at}`);
  rivals.observe(held, [], 0);
  const rounds = [0, 1_000, 5_000, 10_000].map((nowMs) => rivals.takeProbes(nowMs));
  expect(rounds.map(({ length }) => length)).toEqual([8, 0, 8, 8]);
  expect(new Set(rounds.flat())).toEqual(new Set(held));
});
