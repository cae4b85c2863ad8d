/** Set operations on client networks, which turn ordered accept and reject rules into plain lists. */
import { ipFromNumber, ipNumber, isCidr, isIpv4 } from '@flotilla/shared/schema';
import type { Formula } from './formula.ts';

/** Sorted, disjoint and half-open. IPv4 addresses follow the IPv6 addresses. */
export type Ranges = readonly (readonly [start: bigint, end: bigint])[];

const IPV4_START = 1n << 128n;
const SIX_TO_FOUR_START = 0x2002n << 112n;
const END = IPV4_START + (1n << 32n);

const numberOf = (ip: string): bigint => (isIpv4(ip) ? IPV4_START : 0n) + ipNumber(ip);

/** Accepts HAProxy's forms, such as `10.0.0.0/255.0.0.0`. Returns null for anything else, such as a host name. */
export function parseNetwork(text: string): string | null {
  const [ip = '', mask] = text.replace(/^::ffff:(?=[\d.]+$)/i, '').split('/');
  const bits = mask !== undefined && isIpv4(mask) ? ipNumber(mask).toString(2).padStart(32, '0') : null;
  if (bits?.includes('01') === true) return null;
  const network = mask === undefined ? ip : `${ip}/${bits?.replaceAll('0', '').length ?? mask}`;
  return isCidr(network) ? network : null;
}

function union(ranges: Ranges): Ranges {
  const merged: [bigint, bigint][] = [];
  for (const [start, end] of ranges.toSorted(([a], [b]) => Number(a - b))) {
    const last = merged.at(-1);
    if (last === undefined || start > last[1]) merged.push([start, end]);
    else if (end > last[1]) last[1] = end;
  }
  return merged;
}

export function complement(ranges: Ranges): Ranges {
  const starts = [0n, ...ranges.map(([, end]) => end)];
  return starts.map((start, at) => [start, ranges[at]?.[0] ?? END] as const).filter(([start, end]) => start < end);
}

function rangeOf(network: string): Ranges[number] {
  const [ip = '', length] = network.split('/');
  const size = length === undefined ? 1n : 1n << BigInt((isIpv4(ip) ? 32 : 128) - Number(length));
  const start = (numberOf(ip) / size) * size;
  return [start, start + size];
}

/**
 * Returns the 6to4 (RFC 3056) and IPv4-compatible (RFC 4291) forms of an IPv4 network. HAProxy compares such clients
 * with IPv4 networks by the address that they embed.
 */
export function embeddedFormsOf(network: string): string[] {
  if (network.includes(':')) return [];
  const [start, end] = rangeOf(network);
  const [first, last] = [start - IPV4_START, end - IPV4_START];
  return networksOf([
    [SIX_TO_FOUR_START + (first << 80n), SIX_TO_FOUR_START + (last << 80n)],
    [first, last],
  ]);
}

/** HAProxy compares an IPv4 client with IPv6 networks in its mapped form, `::ffff:a.b.c.d`. */
export const coversMappedForms = (network: string): boolean =>
  /^[0:]+\/(?:[1-7]?\d|80)$|^::ffff:0(?::0|\.0\.0\.0)\/96$/i.test(network);

/** Adds all clients that embed an IPv4 address, except for the loopback address `::1`. */
export const withAllEmbeddedForms = (ranges: Ranges): Ranges =>
  union([...ranges, [2n, 1n << 32n], rangeOf('2002::/16')]);

/** Returns the clients for which a formula is true. It must test nothing but their address. */
export function rangesOf(formula: Formula): Ranges {
  if (typeof formula === 'boolean') return formula ? [[0n, END]] : [];
  if (formula.kind === 'unknown') return [];
  if (formula.kind === 'atom') return union((formula.fields.clientIp ?? []).map(rangeOf));
  if (formula.kind === 'not') return complement(rangesOf(formula.part));
  const parts = formula.parts.map(rangesOf);
  return formula.kind === 'or' ? union(parts.flat()) : complement(union(parts.flatMap(complement)));
}

function format(start: bigint, hostBits: bigint): string {
  const isV4 = start >= IPV4_START;
  const ip = isV4 ? ipFromNumber(start - IPV4_START, 'ipv4') : ipFromNumber(start, 'ipv6');
  return hostBits === 0n ? ip : `${ip}/${(isV4 ? 32n : 128n) - hostBits}`;
}

export function networksOf(ranges: Ranges): string[] {
  const networks: string[] = [];
  for (const [first, end] of ranges) {
    for (let start = first; start < end; ) {
      let bits = 0n;
      while (start % (2n << bits) === 0n && start + (2n << bits) <= end) bits++;
      networks.push(format(start, bits));
      start += 1n << bits;
    }
  }
  return networks;
}
