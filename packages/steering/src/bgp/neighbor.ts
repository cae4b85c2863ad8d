/** One configured router: finds it, reconnects to it for as long as it is configured, and watches it with BFD. */
import { type BfdConfig, type BgpNeighbor, type BgpNeighborStatus, errorText, formatHostPort } from '@flotilla/shared';
import { BfdMonitor } from '../bfd/monitor.ts';
import type { Path } from '../bfd/transport.ts';
import { connectToRouter, readPassword } from './connect.ts';
import { Connection, type ConnectionOptions } from './connection.ts';
import { CEASE_BFD_DOWN } from './errors.ts';
import { STABLE_SESSION_MS, RETRY_MAX_MS, RETRY_MIN_MS } from './limits.ts';
import type { Interfaces } from './next-hop.ts';
import type { Family } from './open.ts';
import { RouterDiscovery } from './router-discovery.ts';

export interface NeighborOptions
  extends Pick<ConnectionOptions, 'node' | 'localAsn' | 'isUnusable' | 'announcement' | 'onChange'> {
  /** The fields that need a new session if they change. */
  readonly config: Omit<BgpNeighbor, 'nodes' | 'bfd'>;
  /** Read at the start of each session. */
  readonly holdMs: () => number;
}

export class Neighbor {
  readonly #options: NeighborOptions;
  #discovery: RouterDiscovery | null = null;
  #bfd: BfdMonitor | null = null;
  /** The path of the latest connection attempt. */
  #path: Path | null = null;
  #connection: Connection | null = null;
  /** When the session was established, in monotonic time. Null while there is none. */
  #establishedMs: number | null = null;
  /** Set only between two connection attempts. */
  #retryTimer: NodeJS.Timeout | undefined;
  #retryMs = RETRY_MIN_MS;
  #sinceMs = Date.now();
  #reason = '';
  #isClosed = false;

  constructor(options: NeighborOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#isClosed) return;
    const { address, interface: name } = this.#options.config;
    if (address === null && name !== null) {
      this.#discovery = new RouterDiscovery({
        interface: name,
        isSearching: () => !this.isEstablished,
        onRouter: () => {
          if (this.#retryTimer === undefined) return;
          this.#retryMs = RETRY_MIN_MS;
          this.#connectAfter(0);
        },
      });
      this.#discovery.start();
    }
    this.#connectAfter(0);
  }

  get name(): string {
    const { address, interface: device, port } = this.#options.config;
    const host = [address, device].filter((part) => part !== null).join('%');
    if (port === 179) return host;
    return formatHostPort({ host, port });
  }

  get isEstablished(): boolean {
    return this.#establishedMs !== null;
  }

  get families(): readonly Family[] {
    return this.#connection?.families ?? [];
  }

  /**
   * Returns the neighbor's status. `missingFamilies`: the families that have routes, but no session to announce them.
   */
  status(missingFamilies: readonly Family[]): BgpNeighborStatus {
    const connection = this.#connection;
    const problems =
      this.isEstablished && connection !== null
        ? [...missingFamilies.map((family) => connection.explainMissing(family)), ...this.#bfdProblems()]
        : [this.#reason];
    return {
      neighbor: this.name,
      asn: this.#options.config.asn,
      state: connection?.state ?? 'connecting',
      since: this.#sinceMs,
      announced: connection?.announced ?? [],
      families: this.families,
      bfd: this.#bfd === null ? null : this.#bfd.isUp ? 'up' : 'down',
      reason: problems.join('; '),
    };
  }

  sendRoutes(): void {
    this.#connection?.sendRoutes();
  }

  /** Starts, changes or stops BFD. The BGP session continues. */
  configureBfd(config: BfdConfig | null): void {
    if (config === null) {
      this.#bfd?.close();
      this.#bfd = null;
    } else if (this.#bfd === null) {
      this.#bfd = new BfdMonitor(config, {
        onChange: this.#options.onChange,
        onFailure: (reason, confirmedMs) => {
          // Some routers restart BFD together with BGP. The end of the previous BFD session must not
          // end the new BGP session.
          if (confirmedMs > (this.#establishedMs ?? Infinity)) this.#connection?.end(reason, CEASE_BFD_DOWN);
        },
      });
      this.#openBfd();
    } else {
      this.#bfd.configure(config);
    }
  }

  checkMachine(interfaces: Interfaces): void {
    this.#connection?.checkNextHops(interfaces);
    if (this.#bfd !== null && this.#bfd.socketError !== '') this.#openBfd();
  }

  async close(ceaseSubcode: number): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#retryTimer);
    this.#discovery?.close();
    await this.#connection?.close(ceaseSubcode);
    // Stop BFD last, because BIRD rejects a neighbor for a minute if BFD goes down during a session.
    this.configureBfd(null);
  }

  #bfdProblems(): string[] {
    if (this.#bfd === null || this.#bfd.isUp) return [];
    const { socketError } = this.#bfd;
    if (socketError !== '') return [`BFD is down: cannot use UDP port 3784: ${socketError}`];
    return ['BFD is down: the router must be directly connected, have BFD enabled, and reach UDP port 3784'];
  }

  #openBfd(): void {
    if (this.#path !== null && this.#bfd?.isUp === false) this.#bfd.open(this.#path);
  }

  #connectAfter(delayMs: number): void {
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined;
      this.#connect().catch((error: unknown) => this.#onEnd(errorText(error)));
    }, delayMs);
  }

  async #connect(): Promise<void> {
    const { config, holdMs } = this.#options;
    const password = config.passwordFile === null ? null : await readPassword(config.passwordFile);
    if (this.#isClosed) return;
    const address = config.address ?? this.#discovery?.router ?? null;
    if (address === null) return this.#onEnd(this.#discovery?.problem ?? '');
    const path = (this.#path = { address, localAddress: config.localAddress, interface: config.interface });
    // Start BFD before connecting: routers in strict mode accept BGP only once BFD is up.
    this.#openBfd();
    this.#connection = new Connection(connectToRouter(path, config.port, password), {
      ...this.#options,
      remoteAsn: config.asn,
      holdMs: holdMs(),
      interface: config.interface,
      // TCP drops segments with a wrong signature silently.
      timeoutReason: password === null ? 'no answer' : 'no answer: check the password, and that the router runs BGP',
      onEstablished: (localAddress) => this.#onEstablished({ ...path, localAddress }),
      onEnd: (reason) => this.#onEnd(reason),
    });
    this.#connection.start();
  }

  #onEstablished(path: Path): void {
    this.#establishedMs = performance.now();
    this.#sinceMs = Date.now();
    this.#reason = '';
    // The kernel chooses the source of an unbound socket for each packet, and prefers the newest IPv6 address. Routers
    // expect BFD from the address of the BGP session.
    this.#path = path;
    this.#bfd?.open(path);
    this.#options.onChange();
  }

  #onEnd(reason: string): void {
    if (this.#isClosed) return;
    const hasChanged = reason !== this.#reason;
    if (this.#establishedMs !== null) {
      if (performance.now() - this.#establishedMs >= STABLE_SESSION_MS) this.#retryMs = RETRY_MIN_MS;
      this.#sinceMs = Date.now();
    }
    this.#establishedMs = null;
    this.#connection = null;
    this.#reason = reason;
    this.#connectAfter(this.#retryMs * (0.75 + Math.random() / 2));
    this.#retryMs = Math.min(RETRY_MAX_MS, this.#retryMs * 2);
    if (hasChanged) this.#options.onChange();
  }
}
