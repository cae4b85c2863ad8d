/**
 * Encodes and validates BFD control packets (RFC 5880 section 4.1). Authentication and echo packets are not supported.
 */

const STATES = ['adminDown', 'down', 'init', 'up'] as const;
export type BfdState = (typeof STATES)[number];

export const DIAGNOSTICS = { none: 0, detectionTimeExpired: 1, neighborDown: 3, adminDown: 7 } as const;

export interface Packet {
  readonly state: BfdState;
  readonly diagnostic: number;
  readonly poll: boolean;
  readonly final: boolean;
  readonly demand: boolean;
  readonly multiplier: number;
  readonly myDiscriminator: number;
  readonly yourDiscriminator: number;
  readonly desiredMinTxMs: number;
  readonly requiredMinRxMs: number;
}

const VERSION = 1;
const PACKET_BYTES = 24;
const POLL = 0x20;
const FINAL = 0x10;
const AUTHENTICATION = 0x04;
const DEMAND = 0x02;
const MULTIPOINT = 0x01;

export function encodePacket(packet: Packet): Buffer {
  const flags = (packet.poll ? POLL : 0) | (packet.final ? FINAL : 0) | (packet.demand ? DEMAND : 0);
  const bytes = Buffer.alloc(PACKET_BYTES);
  bytes.writeUInt8((VERSION << 5) | packet.diagnostic, 0);
  bytes.writeUInt8((STATES.indexOf(packet.state) << 6) | flags, 1);
  bytes.writeUInt8(packet.multiplier, 2);
  bytes.writeUInt8(PACKET_BYTES, 3);
  bytes.writeUInt32BE(packet.myDiscriminator, 4);
  bytes.writeUInt32BE(packet.yourDiscriminator, 8);
  bytes.writeUInt32BE(packet.desiredMinTxMs * 1_000, 12);
  bytes.writeUInt32BE(packet.requiredMinRxMs * 1_000, 16);
  return bytes;
}

/** Returns null for a packet that must be discarded (section 6.8.6). */
export function decodePacket(bytes: Buffer): Packet | null {
  if (bytes.length < PACKET_BYTES || bytes.readUInt8(0) >> 5 !== VERSION) return null;
  const flags = bytes.readUInt8(1);
  const length = bytes.readUInt8(3);
  if (length < PACKET_BYTES || length > bytes.length || (flags & (AUTHENTICATION | MULTIPOINT)) !== 0) return null;
  const packet: Packet = {
    state: STATES[flags >> 6] ?? 'down',
    diagnostic: bytes.readUInt8(0) & 0x1f,
    poll: (flags & POLL) !== 0,
    final: (flags & FINAL) !== 0,
    demand: (flags & DEMAND) !== 0,
    multiplier: bytes.readUInt8(2),
    myDiscriminator: bytes.readUInt32BE(4),
    yourDiscriminator: bytes.readUInt32BE(8),
    desiredMinTxMs: bytes.readUInt32BE(12) / 1_000,
    requiredMinRxMs: bytes.readUInt32BE(16) / 1_000,
  };
  if (packet.multiplier === 0 || packet.myDiscriminator === 0) return null;
  return packet.yourDiscriminator === 0 && (packet.state === 'init' || packet.state === 'up') ? null : packet;
}
