/** A LAN with machines for nodes, a watch of their virtual addresses, and a client. */
import { AddressWatch, Agent, Lan } from './lan.ts';

export class ClusterLan extends Lan {
  /** Sends requests from the machine `client`. */
  readonly client: Agent;
  readonly watch: AddressWatch;

  /** The machines are numbered in order. The client follows the nodes, unless it is one of the `others`. */
  constructor(nodes: readonly string[], others: readonly string[] = [], addresses: readonly string[] = []) {
    super([...nodes, ...(others.includes('client') ? [] : ['client']), ...others]);
    this.client = new Agent(this.machine('client'));
    this.watch = new AddressWatch(addresses.length > 0 ? nodes.map((name) => this.machine(name)) : [], addresses);
  }

  [Symbol.dispose](): void {
    this.watch.end();
    this.client.end();
    this.remove();
  }
}
