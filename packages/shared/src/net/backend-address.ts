/**
 * The address of a backend: HOST:PORT, or `unix:PATH`. Once parsed, a Unix socket has its path as the host, and port 0.
 * No host name starts with a slash, so code that expects a host cannot connect to a socket by accident.
 */
import { parseAddress } from './address.ts';
import { formatHostPort, type HostPort } from './host-port.ts';

const UNIX_PREFIX = 'unix:';
/** The size of `sun_path` on Linux, without the terminating null byte. */
export const SOCKET_PATH_MAX_BYTES = 107;

/** Whether the host of a parsed backend address is the path of a Unix socket. */
export const isSocketPath = (host: string): boolean => host.startsWith('/');

/** Whether a valid backend address is a Unix socket. `unix:80` is port 80 of the host `unix`. */
export const isSocketAddress = (address: string): boolean => address.startsWith(`${UNIX_PREFIX}/`);

/** Returns why an address that starts with `unix:` is not a valid socket. Returns null for all other addresses. */
export function socketAddressError(address: string): string | null {
  if (!address.startsWith(UNIX_PREFIX) || parseAddress(address) !== null) return null;
  const path = address.slice(UNIX_PREFIX.length);
  if (!isSocketPath(path)) return 'must have an absolute path, such as "unix:/run/app.sock"';
  if (/\/\.{0,2}(\/|$)/.test(path)) return 'must have a path without ".", ".." or empty segments';
  if (/\p{Cc}/u.test(path)) return 'must not contain control characters';
  const { length } = new TextEncoder().encode(path);
  return length > SOCKET_PATH_MAX_BYTES
    ? `has a path of ${length} bytes, but Unix sockets allow at most ${SOCKET_PATH_MAX_BYTES}`
    : null;
}

/** Returns null if the address is invalid. */
export function parseBackendAddress(address: string): HostPort | null {
  if (!isSocketAddress(address)) return parseAddress(address);
  return socketAddressError(address) === null ? { host: address.slice(UNIX_PREFIX.length), port: 0 } : null;
}

export function formatBackendAddress(address: HostPort): string {
  return isSocketPath(address.host) ? UNIX_PREFIX + address.host : formatHostPort(address);
}

/** The name or address that a backend's certificate must have. SNI allows no trailing dot (RFC 6066 §3). */
export function backendTlsName(host: string, serverName: string | null): string {
  return (serverName || (isSocketPath(host) ? 'localhost' : host)).replace(/\.$/, '');
}

/** The Host header of a request to a backend that has no other. */
export function backendAuthority(address: HostPort): string {
  return isSocketPath(address.host) ? 'localhost' : formatHostPort(address);
}
