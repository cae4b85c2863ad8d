/** The chart's values. Besides those of the machines' network, they have ranges that are announced over BGP. */
import { ADDRESS_RANGES, LAN } from '../harness/layout.ts';

export const BGP = { asn: 65_010, neighbors: [{ address: LAN[0], asn: 65_000 }] };
const ANNOUNCED = { interface: 'lo', announce: true, autoAssign: false };
const ANYCAST = { mode: 'anycast', autoAssign: false };
const RANGES = [
  { name: 'routed', first: '10.98.0.1/32', last: '10.98.0.9', ...ANNOUNCED },
  { name: 'routed6', first: 'fd98::1/128', last: 'fd98::9', ...ANNOUNCED },
  { name: 'anycast', first: '10.98.1.1/32', last: '10.98.1.9', ...ANYCAST },
  { name: 'anycast6', first: 'fd98:1::1/128', last: 'fd98:1::9', ...ANYCAST },
];

export const VALUES = { bgp: BGP, addressRanges: [...ADDRESS_RANGES, ...RANGES] };
