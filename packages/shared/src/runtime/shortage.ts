/** Recognizes connection errors that come from this machine's lack of ports, descriptors or memory, and not from the peer. */
import { closeSync, openSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { devNull, networkInterfaces } from 'node:os';

const SHORTAGE_CODES = new Set(['EADDRINUSE', 'EAGAIN', 'EAI_MEMORY', 'EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM']);
/** Listing the interfaces is slow on a machine with many containers. */
const SOURCES_CACHE_MS = 10_000;

let sources = { scopes: new Set<string>(), untilMs: 0 };

/** `host` is the destination, for errors that have no `address`. */
export function isLocalShortage(error: unknown, host = ''): boolean {
  // The address that could not be tried may be the one on which the peer listens.
  if (error instanceof AggregateError) return error.errors.some((each) => isLocalShortage(each));
  if (!(error instanceof Error)) return false;
  const { code = '', syscall, address = host } = error as NodeJS.ErrnoException & { address?: string };
  // With IPv6, this code can also mean that the machine has no source address, so that the peer is unreachable.
  if (code === 'EADDRNOTAVAIL') return !isIPv6(address) || hasIpv6Source(address);
  // A resolver that can open neither files nor sockets may report that the name does not exist.
  return SHORTAGE_CODES.has(code) || (syscall === 'getaddrinfo' && lacksDescriptors());
}

function lacksDescriptors(): boolean {
  try {
    closeSync(openSync(devNull, 'r'));
    return false;
  } catch (error) {
    return isLocalShortage(error);
  }
}

const scopeOf = (ip: string): string => (ip === '::1' ? 'host' : /^fe80:/i.test(ip) ? 'link' : 'global');

function hasIpv6Source(destination: string): boolean {
  if (performance.now() >= sources.untilMs) {
    try {
      const own = Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
      sources = { scopes: new Set(own.filter(isIPv6).map(scopeOf)), untilMs: performance.now() + SOURCES_CACHE_MS };
    } catch {
      return lacksDescriptors();
    }
  }
  return sources.scopes.has(scopeOf(destination));
}
