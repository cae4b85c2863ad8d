/**
 * Relays between the nodes and the members of the database that stores the log. Each node has its own relays, so it can
 * be cut off independently.
 */
import { freePorts } from '@flotilla/shared/testing';
import { type LinkRule, Network, UNKNOWN_SENDER } from './relay.ts';

/** Database clients send no node handshake. That is fine, because each relay serves only one node. */
const NODE = UNKNOWN_SENDER;

export class StoreLinks {
  readonly #networks = new Map<string, Network>();
  readonly #ports = new Map<string, readonly number[]>();
  readonly #members: readonly string[];

  private constructor(members: readonly string[]) {
    this.#members = members;
  }

  static async open(nodes: readonly string[], ports: readonly number[]): Promise<StoreLinks> {
    const targets = ports.map((port, index) => ({ id: `m${index}`, port }));
    const links = new StoreLinks(targets.map(({ id }) => id));
    for (const node of nodes) {
      const relays = await freePorts(ports.length);
      links.#ports.set(node, relays);
      links.#networks.set(node, await Network.open(targets, relays));
    }
    return links;
  }

  /** Returns the relay addresses that the node must use as its database endpoints. */
  hostsOf(node: string): string {
    return (this.#ports.get(node) ?? []).map((port) => `127.0.0.1:${port}`).join(',');
  }

  /** Sets the rule for data flowing to the database, from it, or both. */
  set(node: string, rule: LinkRule, direction: 'both' | 'to' | 'from' = 'both'): void {
    const network = this.#networks.get(node);
    for (const member of this.#members) {
      if (direction !== 'from') network?.set(NODE, member, rule);
      if (direction !== 'to') network?.set(member, NODE, rule);
    }
  }

  reset(node: string): void {
    for (const member of this.#members) this.#networks.get(node)?.reset(NODE, member);
  }

  heal(): void {
    for (const network of this.#networks.values()) network.heal();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#networks.values()].map((network) => network.close()));
  }
}
