/**
 * The nftables rules of the lease gate, and the frames that operate it. The rules never change: a frame on the loopback
 * interface puts an address into their sets. A transaction per renewal would wait for those of other programs, and would
 * make `nft list` and `iptables-save` start again twenty times a second.
 */
import { addressBytes } from '@flotilla/shared';
import { internetChecksum } from '../system/checksum.ts';
import { isV6 } from '../system/ip.ts';
import type { NftFamily } from '../system/nft-marker.ts';
import { baseChain } from '../system/nft-syntax.ts';
import type { NftRules } from '../system/nft-table.ts';
import { hex } from './frames.ts';
import { GATE_CLOSED_MS, GATE_STEPS_MS } from './limits.ts';

/** The IP protocol number for experiments (RFC 3692), and the first ARP operation for them (RFC 5494). */
const [IP_PROTOCOL, ARP_OPERATION] = [253, 24];
/** Marks the gate's frames, because other programs may use the same experimental protocol numbers. */
const MAGIC = '666c6f74';
/** The step that takes an address out of the gate. Other steps are indexes into `GATE_STEPS_MS`. */
export const UNGATE = 255;

/** How rules refer to one kind of packet. `payload` is the offset of the magic number, which the step follows. */
interface Kind {
  readonly suffix: string;
  readonly type: string;
  readonly isFrame: string;
  readonly payload: (bits: number) => string;
  readonly source: string;
  readonly target: string;
}

const ipKind = (family: 'ip' | 'ip6'): Kind => ({
  suffix: family,
  type: family === 'ip' ? 'ipv4_addr' : 'ipv6_addr',
  isFrame: `${family === 'ip' ? 'ip protocol' : 'ip6 nexthdr'} ${IP_PROTOCOL}`,
  payload: (bits) => `@nh,${(family === 'ip' ? 160 : 320) + bits}`,
  source: `${family} saddr`,
  target: `${family} daddr`,
});

/** The payload of an ARP frame is in the hardware address of its sender. */
const ARP: Kind = {
  suffix: 'ip',
  type: 'ipv4_addr',
  isFrame: `@nh,48,16 ${ARP_OPERATION}`,
  payload: (bits) => `@nh,${64 + bits}`,
  source: 'arp saddr ip',
  target: 'arp daddr ip',
};

const frameMatch = ({ isFrame, payload }: Kind): string => `iif lo ${isFrame} ${payload(0)},32 0x${MAGIC}`;
const dropUnleased = ({ suffix }: Kind, key: string): string =>
  `${key} @guarded_${suffix} ${key} != @leased_${suffix} drop`;

function setsAndSteps({ suffix, type, payload, target }: Kind): string[] {
  const update = (set: string, ms: number): string => `update @${set}_${suffix} { ${target} timeout ${ms}ms }`;
  return [
    ...['guarded', 'leased'].map((set) => `set ${set}_${suffix} { type ${type}; flags dynamic, timeout; size 65535; }`),
    `chain renew_${suffix} {`,
    `${payload(32)},8 ${UNGATE} ${update('guarded', 1)} return`,
    ...GATE_STEPS_MS.map(
      (ms, step) => `${payload(32)},8 ${step} ${update('leased', ms)} ${update('guarded', ms + GATE_CLOSED_MS)} return`,
    ),
    update('guarded', GATE_CLOSED_MS),
    '}',
  ];
}

/**
 * A gated address without a lease sends and accepts nothing, which includes ARP and neighbor advertisements. Packets
 * that the kernel engine forwards pass neither hook.
 */
export function gateRules(isNeeded: boolean): NftRules {
  if (!isNeeded) return {};
  const kinds = [ipKind('ip'), ipKind('ip6')];
  const renew = (kind: Kind): string => `${frameMatch(kind)} jump renew_${kind.suffix}`;
  const usedFrames = kinds.map((kind) => `${frameMatch(kind)} drop`);
  const received = kinds.map((kind) => dropUnleased(kind, kind.target));
  const sent = kinds.map((kind) => dropUnleased(kind, kind.source));
  return {
    arp: [
      ...setsAndSteps(ARP),
      ...baseChain('frames', 'input', -500, [renew(ARP)]),
      ...baseChain('sent', 'output', -500, [dropUnleased(ARP, ARP.source)]),
    ],
    inet: [
      ...kinds.flatMap(setsAndSteps),
      ...baseChain('frames', 'prerouting', -500, kinds.map(renew)),
      // A chain of its own, so that the tables of all nodes on this machine see a frame before it is dropped.
      ...baseChain('used_frames', 'prerouting', -499, usedFrames),
      ...baseChain('received', 'input', -500, received),
      ...baseChain('sent', 'output', -500, sent),
    ],
  };
}

/** The sets that must contain an address while it is gated. Their names outlast an upgrade. */
export function gatedSets(ip: string): { readonly family: NftFamily; readonly set: string }[] {
  if (isV6(ip)) return [{ family: 'inet', set: 'guarded_ip6' }];
  return (['inet', 'arp'] as const).map((family) => ({ family, set: 'guarded_ip' }));
}

/** Builds the frames that apply a step to an address. Only a process with CAP_NET_RAW can send them. */
export function gateFrames(ip: string, step: number): Buffer[] {
  const frame = (etherType: string, ...parts: Buffer[]): Buffer =>
    Buffer.concat([Buffer.alloc(12), hex(etherType), ...parts]);
  const [address, payload] = [addressBytes(ip), Buffer.concat([hex(MAGIC), Buffer.of(step, 0)])];
  if (isV6(ip)) return [frame('86dd', hex('60000000 0006'), Buffer.of(IP_PROTOCOL, 1), address, address, payload)];
  const header = Buffer.concat([hex('4500 001a 0000 4000'), Buffer.of(1, IP_PROTOCOL, 0, 0), address, address]);
  header.writeUInt16BE(internetChecksum(header), 10);
  const arp = [hex('0001 0800 06 04 00'), Buffer.of(ARP_OPERATION), payload, address, Buffer.alloc(6), address];
  return [frame('0800', header, payload), frame('0806', ...arp)];
}
