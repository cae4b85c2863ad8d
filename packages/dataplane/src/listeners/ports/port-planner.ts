/**
 * Assigns a {@link PortPlan} to each port of the listeners. Ports with the same listeners share a plan, and a plan stays
 * the same object while its inputs are unchanged, so that the unchanged ports of a range cost almost nothing.
 */
import { type ListenerSpec, portsIn } from '@flotilla/shared';
import { hasPktinfo } from '../../wire/pktinfo-socket.ts';
import { PortPlan, type VirtualBinding } from './port-plan.ts';

type Transport = 'tcp' | 'udp';
type Listener = Pick<ListenerSpec, 'name' | 'protocol' | 'port' | 'lastPort' | 'addresses'> & {
  readonly isProxied: boolean;
};

export interface PlannedPort {
  /** Identifies the transport and port. For TCP, it is the port. */
  readonly key: number;
  readonly transport: Transport;
  /** Without the node's port offset. */
  readonly port: number;
  readonly listeners: readonly Listener[];
  readonly plan: PortPlan;
}

/** Added to the port number in the key of a UDP port. */
const UDP_KEY = 65_536;

export class PortPlanner {
  readonly #bindAddress: string;
  readonly #virtualBinding: VirtualBinding;
  readonly #unusedPlans: Readonly<Record<Transport, PortPlan>>;
  #virtualAddresses: readonly string[] = [];
  /** The plans of the latest call, by their serialized inputs. */
  #plans = new Map<string, PortPlan>();
  #latest: { readonly inputs: string; readonly ports: ReadonlyMap<number, PlannedPort> } | null = null;

  constructor(bindAddress: string, virtualBinding: VirtualBinding) {
    this.#virtualBinding = virtualBinding;
    this.#bindAddress = bindAddress;
    this.#unusedPlans = { tcp: this.#create('tcp', []), udp: this.#create('udp', []) };
  }

  /** Returns the ports by key. */
  plan(given: readonly Listener[], virtualAddresses: readonly string[]): ReadonlyMap<number, PlannedPort> {
    // Copy only these fields, so that a cached plan does not retain the routes of an old configuration.
    const listeners = given.map(({ name, protocol, port, lastPort, addresses, isProxied }) => ({
      ...{ name, protocol, port, addresses, isProxied },
      ...(lastPort === undefined ? {} : { lastPort }),
    }));
    const inputs = JSON.stringify([listeners, virtualAddresses]);
    if (inputs === this.#latest?.inputs) return this.#latest.ports;
    const previous = virtualAddresses.join() === this.#virtualAddresses.join() ? this.#plans : null;
    this.#virtualAddresses = virtualAddresses;
    this.#plans = new Map();
    const ports = new Map<number, PlannedPort>();
    let shared: Pick<PlannedPort, 'listeners' | 'plan'> = { listeners: [], plan: this.#unusedPlans.tcp };
    for (const [key, own] of byPort(listeners)) {
      const { transport, port } = parseKey(key);
      if (own !== shared.listeners) {
        const id = JSON.stringify([
          transport,
          own.map(({ name, addresses, isProxied, lastPort }) => [name, addresses, isProxied, lastPort === undefined]),
        ]);
        const plan: PortPlan = this.#plans.get(id) ?? previous?.get(id) ?? this.#create(transport, own);
        this.#plans.set(id, plan);
        shared = { listeners: own, plan };
      }
      ports.set(key, { key, transport, port, listeners: own, plan: shared.plan });
    }
    this.#latest = { inputs, ports };
    return ports;
  }

  /** Describes a port that no listener uses. */
  unused(key: number): PlannedPort {
    const { transport, port } = parseKey(key);
    return { key, transport, port, listeners: [], plan: this.#unusedPlans[transport] };
  }

  #create(transport: Transport, listeners: readonly Listener[]): PortPlan {
    const bindAddress = this.#bindAddress;
    const seesLocalAddress = transport === 'tcp' || hasPktinfo(bindAddress);
    return new PortPlan({
      listeners,
      virtualAddresses: this.#virtualAddresses,
      bindAddress,
      transport,
      seesLocalAddress,
      virtualBinding: this.#virtualBinding,
    });
  }
}

function parseKey(key: number): { readonly transport: Transport; readonly port: number } {
  return key < UDP_KEY ? { transport: 'tcp', port: key } : { transport: 'udp', port: key - UDP_KEY };
}

/** Groups listeners by port. Consecutive ports with the same listeners share one array. */
function byPort(listeners: readonly Listener[]): Map<number, readonly Listener[]> {
  const lists = new Map<number, readonly Listener[]>();
  for (const listener of listeners) {
    const base = listener.protocol === 'udp' ? UDP_KEY : 0;
    let before: readonly Listener[] | undefined;
    let after: readonly Listener[] = [listener];
    for (const port of portsIn(listener)) {
      const others = lists.get(base + port);
      if (others !== before) after = [...(others ?? []), listener];
      before = others;
      lists.set(base + port, after);
    }
  }
  return lists;
}
