/**
 * The network between each node and the members of the database that keeps its log: relays of their own for each node, so that one can be
 * cut off while the others are not.
 */
import { freePorts } from '@flotilla/shared/testing';
import { type LinkRule, Network } from './relay.ts';

/** Whoever dials through a relay of a node is that node, and need not say so. */
const NODE = 'stranger';

export class StoreLinks {
  readonly #networks = new Map<string, Network>();
  readonly #ports = new Map<string, readonly number[]>();
  readonly #members: readonly string[];

  private constructor(members: readonly string[]) {
    this.#members = members;
  }

  static async open(nodes: readonly string[], ports: readonly number[]): Promise<StoreLinks> {
    const targets = ports.map((port, at) => ({ id: `m${at}`, port }));
    const links = new StoreLinks(targets.map(({ id }) => id));
    for (const node of nodes) {
      const relays = await freePorts(ports.length);
      links.#ports.set(node, relays);
      links.#networks.set(node, await Network.open(targets, relays));
    }
    return links;
  }

  /** What the node is to take for the database. */
  hostsOf(node: string): string {
    return (this.#ports.get(node) ?? []).map((port) => `127.0.0.1:${port}`).join(',');
  }

  /** `direction`: of bytes, whoever dialled. */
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
