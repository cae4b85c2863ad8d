/** Clients that keep opening connections to the virtual address, and never close them. */
import type { SimulatedNode } from './node.ts';

export class Clients {
  /** How often the address has got a new lease, even on the same node. */
  movesCount = 0;
  /** How often connections have broken. All connections of a node break together. */
  breaksCount = 0;
  readonly #nodes: readonly SimulatedNode[];
  readonly #note: (text: string) => void;
  #token: number | null = null;

  constructor(nodes: readonly SimulatedNode[], note: (text: string) => void) {
    this.#nodes = nodes;
    this.#note = note;
  }

  /** Sends a packet on each connection, and opens another. TCP retransmits while the address has no holder. */
  step(): void {
    const holder = this.#nodes.find(({ agent }) => agent.holds);
    if (holder === undefined) return;
    const { token } = holder.agent;
    if (token !== (this.#token ?? token)) {
      this.movesCount++;
      this.#note(`the address moves to ${holder.id}`);
    }
    this.#token = token;
    const agents = this.#nodes.map(({ agent }) => agent);
    for (const { id, agent } of this.#nodes) {
      if (agent.connectionsCount === 0 || holder.agent.leadsTo(agent, agents)) continue;
      this.breaksCount++;
      this.#note(`${holder.id} resets ${agent.connectionsCount} connections of ${id}`);
      agent.connectionsCount = 0;
    }
    holder.agent.connectionsCount++;
  }
}
