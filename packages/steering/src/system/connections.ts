/** Finds the local addresses that still have TCP connections: see sock_diag(7). */
import { addressBytes, ipFromBytes } from '@flotilla/shared';
import { hostCidr, isV6 } from './ip.ts';
import { attribute, NLM_F, query, u32 } from './netlink.ts';

const SOCK_DIAG_BY_FAMILY = 20;
const INET_DIAG_REQ_BYTECODE = 1;
const BYTECODE = { jump: 1, sourceMatches: 7 } as const;
const [AF_INET, AF_INET6, IPPROTO_TCP] = [2, 10, 6];
/** All states but TIME_WAIT (6), CLOSE (7) and LISTEN (10). */
const OPEN_STATES = 0xfff & ~((1 << 6) | (1 << 7) | (1 << 10));
/** FIN_WAIT1 (4), LAST_ACK (9) and CLOSING (11): closed on this side, but not yet acknowledged by the peer. */
const FLUSHING_STATES = (1 << 4) | (1 << 9) | (1 << 11);
const SOCKET_ID_BYTES = 48;
const SOURCE_OFFSET = 8;
const V4_MAPPED_PREFIX = Buffer.from('00000000000000000000ffff', 'hex');

function operation(code: number, yes: number, no: number): Buffer {
  return Buffer.of(code, yes, no & 0xff, no >> 8);
}

/**
 * A filter for sockets with one of these local addresses. Jumping to its end accepts a socket;
 * jumping beyond rejects it.
 */
function filterFor(ips: ReadonlySet<string>): Buffer {
  let program = Buffer.alloc(0);
  for (const ip of ips) {
    const anyPort = u32(0xffff_ffff);
    const condition = Buffer.concat([
      Buffer.of(isV6(ip) ? AF_INET6 : AF_INET, hostCidr(ip).prefix, 0, 0),
      anyPort,
      addressBytes(ip),
    ]);
    const length = 4 + condition.length;
    const accept = program.length === 0 ? [] : [operation(BYTECODE.jump, 4, 4 + program.length)];
    program = Buffer.concat([operation(BYTECODE.sourceMatches, length, length + 4), condition, ...accept, program]);
  }
  return program;
}

/**
 * Returns one of `ips` that has a connection, or null. It stops at the first match,
 * because there may be a million sockets.
 */
function firstInUse(family: number, ips: ReadonlySet<string>, states: number): string | null {
  const header = [Buffer.of(family, IPPROTO_TCP, 0, 0), u32(states), Buffer.alloc(SOCKET_ID_BYTES)];
  const request = Buffer.concat([...header, attribute(INET_DIAG_REQ_BYTECODE, filterFor(ips))]);
  const [first] = query('diagnostics', SOCK_DIAG_BY_FAMILY, NLM_F.dump, request).take(1);
  if (first === undefined) return null;
  const source = first.body.subarray(SOURCE_OFFSET, SOURCE_OFFSET + (family === AF_INET ? 4 : 16));
  return ipFromBytes(source.subarray(0, 12).equals(V4_MAPPED_PREFIX) ? source.subarray(12) : source);
}

/**
 * Returns the subset of `ips` with open TCP connections. Throws a `SystemError` if the
 * kernel has no socket diagnostics.
 */
export function addressesInUse(ips: readonly string[]): ReadonlySet<string> {
  const unused = new Set(ips);
  // IPv6 sockets also carry IPv4 connections.
  for (const family of [AF_INET, AF_INET6]) {
    while (unused.size > 0) {
      const ip = firstInUse(family, unused, OPEN_STATES);
      if (ip === null || !unused.delete(ip)) break;
    }
  }
  return new Set(ips).difference(unused);
}

/** Whether the kernel is still sending data of a closed connection from one of `ips`. Throws like `addressesInUse`. */
export function isFlushing(ips: readonly string[]): boolean {
  return (
    ips.length > 0 && [AF_INET, AF_INET6].some((family) => firstInUse(family, new Set(ips), FLUSHING_STATES) !== null)
  );
}
