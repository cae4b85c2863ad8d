/** Parses the addresses and names that `proxy` and `expose` take. Errors are usage errors of commander. */
import { InvalidArgumentError } from 'commander';
import {
  canonicalIp,
  canonicalHost,
  type HostPort,
  isHostName,
  isSocketAddress,
  parseBackendAddress,
  parseHostPort,
  socketAddressError,
} from '@flotilla/shared';

export interface Target extends HostPort {
  /** Null if the argument was not a URL. */
  readonly scheme: 'http' | 'https' | null;
}

const HAS_SCHEME = /^[a-z][a-z0-9+.-]*:\/\//i;
const TARGET_FORMS = 'must be HOST:PORT, :PORT, unix:PATH or a URL such as https://10.0.0.21:3443';

/** Adds the backends of one `--to`, which may be a comma-separated list, to those of the previous ones. */
export function collectTargets(text: string, previous: readonly Target[] = []): Target[] {
  const targets = [...previous, ...text.split(',').map((item) => parseTarget(item.trim()))];
  if (new Set(targets.map(({ scheme }) => scheme === 'https')).size > 1)
    throw new InvalidArgumentError('either all backends or none must be https:// URLs');
  return [...new Map(targets.map((target) => [`${target.host} ${target.port}`, target])).values()];
}

function parseTarget(given: string): Target {
  // Docker and gRPC write sockets as URLs.
  const text = given.replace(/^unix:\/\/(?=\/)/, 'unix:');
  const socketError = socketAddressError(text);
  if (socketError !== null) throw new InvalidArgumentError(socketError);
  const socket = isSocketAddress(text) ? parseBackendAddress(text) : null;
  if (socket !== null) return { scheme: null, ...socket };
  if (HAS_SCHEME.test(text)) {
    const url = parseUrl(text);
    const scheme = url.protocol === 'https:' ? 'https' : 'http';
    const port = url.port === '' ? { http: 80, https: 443 }[scheme] : Number(url.port);
    return checkedTarget({ scheme, host: url.hostname.replace(/^\[|\]$/g, ''), port });
  }
  // A name and not 127.0.0.1, because some servers listen only on ::1.
  const address = parseHostPort(text.replace(/^:?(?=\d+$)/, 'localhost:'));
  if (address === null) throw new InvalidArgumentError(TARGET_FORMS);
  return checkedTarget({ scheme: null, ...address });
}

function checkedTarget(target: Target): Target {
  const host = canonicalIp(target.host) ?? (isHostName(target.host) ? target.host.toLowerCase() : null);
  if (host === null || target.port === 0) throw new InvalidArgumentError(TARGET_FORMS);
  // Servers print their wildcard address at startup, and users copy it from there.
  return { ...target, host: host === '0.0.0.0' || host === '::' ? 'localhost' : host };
}

function parseUrl(text: string): URL {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) throw new InvalidArgumentError('is not an http or https URL');
  if (url.username !== '' || url.password !== '') throw new InvalidArgumentError('must not have a user or password');
  if (url.pathname !== '/' || url.search !== '' || url.hash !== '')
    throw new InvalidArgumentError('must not have a path or query; to change paths, add rewrite to the route later');
  return url;
}

/** Parses the address on which `proxy` listens. Without a host, it is every IPv4 address. */
export function parseListen(text: string): HostPort {
  const plain = text.replace(/^http:\/\/(.*?)\/?$/i, '$1');
  const address = parseHostPort(plain.replace(/^:?(?=\d+$)/, '0.0.0.0:').replace(/^localhost:/i, '127.0.0.1:'));
  const host = canonicalIp(address?.host ?? '');
  if (address === null || host === null || address.port === 0)
    throw new InvalidArgumentError('must be :PORT or IP:PORT, such as :8080. For a host name or HTTPS, use expose');
  return { host, port: address.port };
}

export function parseSiteName(text: string): string {
  const host = canonicalHost(text);
  if (host !== null) return host;
  throw new InvalidArgumentError(
    /[:/@?#\\]/.test(text)
      ? 'must be only a name, such as shop.example.com; see --plain-http, --http-port and --https-port'
      : 'must be a host name, such as shop.example.com',
  );
}
