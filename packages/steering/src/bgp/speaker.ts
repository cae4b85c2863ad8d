/** Keeps one session with each configured router and announces this node's routes in all of them. */
import { networkInterfaces } from 'node:os';
import type { BgpConfig, BgpNeighborStatus } from '@flotilla/shared';
import type { Announcement } from './connection.ts';
import { CEASE_CONFIGURATION, CEASE_DECONFIGURED, CEASE_SHUTDOWN } from './errors.ts';
import { Neighbor, type NeighborOptions } from './neighbor.ts';
import type { Interfaces } from './next-hop.ts';
import type { Family } from './open.ts';
import type { Route } from './routes.ts';

export type SpeakerOptions = Pick<NeighborOptions, 'node' | 'isUnusable' | 'onChange'>;

export class Speaker {
  readonly #options: SpeakerOptions;
  /** The neighbors, keyed by all settings that a session depends on. Changing one of them starts a new session. */
  #neighbors = new Map<string, Neighbor>();
  #announcement: Announcement = {
    routes: [],
    attributes: { communities: [], med: null, localPreference: 0, prependCount: 0 },
  };
  #holdMs = 0;

  constructor(options: SpeakerOptions) {
    this.#options = options;
  }

  /**
   * Adds and removes sessions. `bgp` lists only this node's neighbors.
   * Changed attributes are sent by the next `announce`.
   */
  configure(bgp: BgpConfig | null): void {
    const previous = this.#neighbors;
    this.#neighbors = bgp === null ? new Map() : this.#neighborsFor(bgp, previous);
    const names = new Set(this.#all().map(({ name }) => name));
    const closed = [...previous]
      .filter(([key]) => !this.#neighbors.has(key))
      .map(([, neighbor]) => neighbor.close(names.has(neighbor.name) ? CEASE_CONFIGURATION : CEASE_DECONFIGURED));
    const added = [...this.#neighbors].filter(([key]) => !previous.has(key));
    // A router rejects a second session with this node while the first one exists.
    void Promise.all(closed).then(() => {
      for (const [, neighbor] of added) neighbor.start();
    });
  }

  announce(routes: readonly Route[]): void {
    this.#announcement = { ...this.#announcement, routes };
    for (const neighbor of this.#all()) neighbor.sendRoutes();
  }

  /** Adapts the sessions to the addresses that the machine has now. */
  checkMachine(): void {
    if (this.#neighbors.size === 0) return;
    let interfaces: Interfaces;
    try {
      interfaces = networkInterfaces();
    } catch {
      // For example, no file descriptor is free. The next call is at most a second away.
      return;
    }
    for (const neighbor of this.#all()) neighbor.checkMachine(interfaces);
  }

  get hasSession(): boolean {
    return this.#all().some(({ isEstablished }) => isEstablished);
  }

  /** The families that any session can announce. A router may have one session per family. */
  get families(): ReadonlySet<Family> {
    return new Set(this.#all().flatMap(({ families }) => families));
  }

  get status(): BgpNeighborStatus[] {
    const missing = new Set(this.#announcement.routes.map(({ family }) => family)).difference(this.families);
    return this.#all().map((neighbor) => neighbor.status([...missing]));
  }

  async close(): Promise<void> {
    await Promise.all(this.#all().map((neighbor) => neighbor.close(CEASE_SHUTDOWN)));
  }

  #all(): Neighbor[] {
    return [...this.#neighbors.values()];
  }

  #neighborsFor(bgp: BgpConfig, previous: ReadonlyMap<string, Neighbor>): Map<string, Neighbor> {
    const own = bgp.nodes.find(({ name }) => name === this.#options.node);
    const localAsn = own?.asn ?? bgp.asn;
    const attributes = {
      communities: bgp.communities,
      med: own?.med ?? bgp.med,
      localPreference: own?.localPreference ?? bgp.localPreference,
      prependCount: own?.prependCount ?? bgp.prependCount,
    };
    this.#announcement = { ...this.#announcement, attributes };
    this.#holdMs = bgp.holdMs;
    return new Map(
      bgp.neighbors.map((entry) => {
        const { nodes: _, bfd, ...config } = entry;
        const key = JSON.stringify([config, localAsn]);
        const neighbor = previous.get(key) ?? this.#createNeighbor(config, localAsn);
        neighbor.configureBfd(bfd);
        return [key, neighbor];
      }),
    );
  }

  #createNeighbor(config: NeighborOptions['config'], localAsn: number): Neighbor {
    return new Neighbor({
      ...this.#options,
      config,
      localAsn,
      holdMs: () => this.#holdMs,
      announcement: () => this.#announcement,
    });
  }
}
