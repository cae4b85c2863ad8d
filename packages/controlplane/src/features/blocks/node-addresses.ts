/** Finds the addresses from which nodes connect to listeners, for example to check an ACME challenge or another site. */
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { canonicalIp, networkText, parseHostPort, parseNetwork } from '@flotilla/shared';
import { siteNameServers, siteTargets, virtualIp } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, steeringOf } from '../configuration/state/index.ts';

export class NodeAddresses {
  /** The addresses of the members that announce a host name. A failed lookup keeps the previous result. */
  readonly #resolved = new Map<string, readonly string[]>();

  /** Returns the owner of each address, by its canonical text. */
  list(state: ReadonlyState): Map<string, string> {
    const owners = new Map<string, string>();
    const add = (owner: string, ips: readonly string[]): void => {
      for (const network of ips.map(parseNetwork)) if (network !== null) owners.set(networkText(network), owner);
    };
    const { members: sites = [] } = steeringOf(state).dns?.sites ?? {};
    for (const site of sites) add(`location ${site.name}`, [...site.addresses, ...siteNameServers(site)]);
    for (const { sites: record } of steeringOf(state).dns?.zones.flatMap((zone) => zone.records) ?? [])
      for (const target of record === undefined ? [] : siteTargets(record, sites))
        add(`location ${target.site}`, target.addresses);
    add('this node', interfaceAddresses());
    add('the cluster', activeSteering(state).addresses.map(virtualIp));
    for (const [id, row] of state.members.entries()) {
      const hosts = hostsOf(row).flatMap((host) => this.#resolved.get(host) ?? host);
      add(`node ${id}`, [...hosts, ...(row.publicAddresses ?? [])]);
    }
    add('every node', ['127.0.0.1', '::1']);
    return owners;
  }

  async resolveNames(state: ReadonlyState): Promise<void> {
    const hosts = [...state.members.entries()].flatMap(([, row]) => hostsOf(row));
    const names = new Set(hosts.filter((host) => canonicalIp(host) === null));
    for (const name of this.#resolved.keys()) if (!names.has(name)) this.#resolved.delete(name);
    await Promise.all([...names].map((name) => this.#resolve(name)));
  }

  async #resolve(name: string): Promise<void> {
    const found = await lookup(name, { all: true }).catch(() => null);
    const addresses = found?.map(({ address }) => address);
    if (addresses !== undefined) this.#resolved.set(name, addresses);
  }
}

function hostsOf({ raft, api }: { readonly raft: string; readonly api: string }): string[] {
  return [raft, api].flatMap((address) => parseHostPort(address)?.host ?? []);
}

function interfaceAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((items = []) => items.map(({ address }) => address));
  } catch {
    // A sandbox may forbid netlink sockets. The announced addresses are still known.
    return [];
  }
}
