/** Follows the routing snapshots, and knows which ports and hosts can be visited at an address. */
import { formatHostPort, type ListenerSpec, type RemovedNames, type RoutingSnapshot } from '@flotilla/shared';
import { isAddress } from '@flotilla/shared/apps';
import { certificateFacts } from '@flotilla/shared/runtime';

const PORTS_MAX_COUNT = 4;
/** More would block the control thread for too long. */
const PARSED_PER_CALL_COUNT = 500;

/** One port of a virtual address. */
export interface Path {
  /** `ip:port`. */
  readonly key: string;
  /** The name of the address. */
  readonly name: string;
  readonly ip: string;
  readonly port: number;
  readonly listener: string;
  /** False if the listener accepts only on certain addresses, and so not on a node's own. */
  readonly isOnAllAddresses: boolean;
  readonly isSecure: boolean;
}

export class Targets {
  /** Rises with each change of the listeners or certificates. */
  version = 0;
  readonly #listeners = new Map<string, ListenerSpec>();
  readonly #unparsed = new Map<string, string>();
  readonly #dnsNames = new Map<string, readonly string[]>();

  update({ listeners, certificates }: RoutingSnapshot, removed?: RemovedNames): void {
    const before = this.#listeners.size;
    for (const name of removed?.listeners ?? this.#listeners.keys()) this.#listeners.delete(name);
    for (const name of removed?.certificates ?? [...this.#dnsNames.keys(), ...this.#unparsed.keys()]) {
      this.#dnsNames.delete(name);
      this.#unparsed.delete(name);
    }
    for (const spec of listeners) this.#listeners.set(spec.name, spec);
    for (const { name, certPem } of certificates) this.#unparsed.set(name, certPem);
    if (listeners.length + certificates.length > 0 || before !== this.#listeners.size) this.version++;
  }

  pathsOf(name: string, ip: string): Path[] {
    const all = [...this.#listeners.values()].filter(({ protocol }) => protocol !== 'udp');
    const own = all.filter(({ addresses }) => addresses.includes(ip));
    const general = all.filter(
      ({ addresses, port }) => addresses.length === 0 && !own.some((other) => other.port === port),
    );
    return [...own, ...general]
      .filter(canBeVisited)
      .toSorted((a, b) => a.port - b.port)
      .slice(0, PORTS_MAX_COUNT)
      .map(({ name: listener, port, addresses, tls }) => {
        const key = formatHostPort({ host: ip, port });
        return { key, name, ip, port, listener, isOnAllAddresses: addresses.length === 0, isSecure: tls !== null };
      });
  }

  /** Reads some of the changed certificates. Returns true once none is left. */
  parseCertificates(): boolean {
    for (const [name, certPem] of this.#unparsed.entries().take(PARSED_PER_CALL_COUNT)) {
      this.#dnsNames.set(name, certificateFacts(certPem)?.dnsNames ?? []);
      this.#unparsed.delete(name);
    }
    return this.#unparsed.size === 0;
  }

  /** Returns the hosts of an HTTPS listener, each with whether one of the listener's certificates has its name. */
  hostsOf(listener: string): Map<string, boolean> {
    const { protocol, tls, routes = [] } = this.#listeners.get(listener) ?? {};
    if (protocol !== 'https') return new Map();
    const names = new Set(tls?.certificates.flatMap((name) => this.#dnsNames.get(name) ?? []));
    const hosts = routes.flatMap(({ match: { host } }) => (host === null || isAddress(host) ? [] : host));
    return new Map(hosts.map((host) => [host, names.has(host) || names.has(host.replace(/^[^.]+\./, '*.'))]));
  }
}

/** A plain TCP listener would connect to a backend, and the others expect a header or ClientHello that a visit lacks. */
function canBeVisited({ protocol, tls, engine, proxyProtocol }: ListenerSpec): boolean {
  return engine === 'proxy' && !proxyProtocol.accept && (protocol === 'http' || tls !== null);
}
