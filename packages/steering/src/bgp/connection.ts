/**
 * One TCP connection to a router, from the connection attempt to its end:
 * runs the BGP session and keeps the routes current.
 */
import { createHash } from 'node:crypto';
import { isIPv6, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { addressBytes, errorText } from '@flotilla/shared';
import { isLinkLocal } from '../system/ip.ts';
import { CEASE_CONFIGURATION } from './errors.ts';
import { CONNECT_MAX_MS, CLOSE_TIMEOUT_MS, UNSENT_MAX_BYTES } from './limits.ts';
import {
  addressesOn,
  type Interfaces,
  interfaceWith,
  isReplaced,
  type NextHops,
  nextHops,
  NO_NEXT_HOPS,
} from './next-hop.ts';
import { FAMILIES, type Family } from './open.ts';
import { markForRefresh, type Route, routeChanges, type SentRoutes } from './routes.ts';
import { beginSession, ceaseMessage, nextMs, receive, type SessionState, type Step, tick } from './session.ts';
import { endOfRib, type RouteAttributes } from './update.ts';

/** What a node announces. It can change during a session. */
export interface Announcement {
  readonly routes: readonly Route[];
  readonly attributes: RouteAttributes;
}

export interface ConnectionOptions {
  readonly node: string;
  readonly localAsn: number;
  readonly remoteAsn: number;
  readonly holdMs: number;
  /** If null, the interface that has the local address is used. */
  readonly interface: string | null;
  /** The reason to report if the router does not accept the connection in time. */
  readonly timeoutReason: string;
  /** Identifies addresses that may lead to another machine, and so must not be used as next hops. */
  readonly isUnusable: (ip: string) => boolean;
  readonly announcement: () => Announcement;
  readonly onEstablished: (localAddress: string) => void;
  /** Called when `announced` or `families` changes. */
  readonly onChange: () => void;
  /** Called when the connection ends, unless `close` ended it. */
  readonly onEnd: (reason: string) => void;
}

export class Connection {
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  #session: SessionState | null = null;
  #localAddress = '';
  #interface: string | null = null;
  /** Whether the session started from a virtual address while the interface had no other, as after a link flap. */
  #isProvisional = false;
  #hops = NO_NEXT_HOPS;
  #sent: SentRoutes = new Map();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** Takes a socket that is still connecting. */
  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
  }

  start(): void {
    this.#socket.on('connect', () => this.#open());
    this.#socket.on('data', (bytes: Buffer) => {
      // On a socket from `NativeSocket`, the router's OPEN can arrive before the connect event.
      this.#open();
      this.#advance((session) => receive(session, bytes, performance.now()));
    });
    this.#socket.on('error', (error) => this.end(errorText(error)));
    this.#socket.on('close', () => this.end('the neighbor closed the connection'));
    this.#timer = setTimeout(() => this.end(this.#options.timeoutReason), CONNECT_MAX_MS);
  }

  get state(): 'connecting' | 'opening' | 'established' {
    if (this.#session === null) return 'connecting';
    return this.#session.phase === 'established' ? 'established' : 'opening';
  }

  get announced(): string[] {
    return [...this.#sent.keys()];
  }

  /** The families that can be announced now. */
  get families(): Family[] {
    const hops = this.#usableHops();
    return FAMILIES.filter((family) => hops[family] !== null);
  }

  /** Explains why an established session cannot announce an address family. */
  explainMissing(family: Family): string {
    const name = family === 'ipv4' ? 'IPv4' : 'IPv6';
    const prefix = `${name} addresses are not announced`;
    if (this.#session?.open?.families.includes(family) !== true)
      return `${prefix}: the neighbor does not take ${name} in this session`;
    const alternative = family === 'ipv4' ? ', and IPv6 next hops (RFC 8950) were not negotiated' : '';
    return `${prefix}: the interface of this session has no ${name} address${alternative}`;
  }

  /** Sends UPDATE messages for any routes that have changed. */
  sendRoutes(): void {
    if (this.#writeRoutes()) this.#options.onChange();
  }

  checkNextHops(interfaces: Interfaces): void {
    if (this.#session === null) return;
    const candidates = this.#candidates(interfaces);
    if (isReplaced(this.#localAddress, candidates))
      return this.end(`this node no longer has the address ${this.#localAddress}`, CEASE_CONFIGURATION);
    if (this.#isProvisional && this.#hasOtherSource(interfaces))
      return this.end(`the session started from the virtual address ${this.#localAddress}`, CEASE_CONFIGURATION);
    // Routes stay as they are while the interface is down or being reconfigured: no message could be sent.
    if (!candidates.includes(this.#localAddress)) return;
    const hops = nextHops(this.#localAddress, candidates, this.#hops);
    if (FAMILIES.every((family) => hops[family] === this.#hops[family])) return;
    this.#hops = hops;
    this.#writeRoutes();
    this.#options.onChange();
  }

  /** Closes the connection and reports `reason` to the owner. */
  end(reason: string, ceaseSubcode?: number): void {
    if (this.#isClosed) return;
    void this.close(ceaseSubcode);
    this.#options.onEnd(reason);
  }

  /**
   * Closes the connection, which makes the router drop this node's routes.
   * `ceaseSubcode` adds a NOTIFICATION with the reason.
   */
  async close(ceaseSubcode?: number): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    const socket = this.#socket;
    if (this.#session === null || socket.destroyed) return void socket.destroy();
    if (ceaseSubcode !== undefined) socket.write(ceaseMessage(ceaseSubcode));
    socket.end();
    const deadline = setTimeout(() => socket.destroy(), CLOSE_TIMEOUT_MS);
    await new Promise((resolve) => void socket.once('close', resolve));
    clearTimeout(deadline);
  }

  #open(): void {
    if (this.#session !== null || this.#isClosed) return;
    const { node, localAsn, remoteAsn, holdMs } = this.#options;
    let interfaces: Interfaces;
    try {
      interfaces = networkInterfaces();
    } catch (error) {
      return this.end(`cannot list the network interfaces: ${errorText(error)}`);
    }
    const [local = ''] = (this.#socket.localAddress ?? '').split('%');
    this.#localAddress = local;
    this.#interface = this.#options.interface ?? interfaceWith(local, interfaces);
    this.#hops = nextHops(local, this.#candidates(interfaces), NO_NEXT_HOPS);
    this.#isProvisional = this.#options.isUnusable(local) && !this.#hasOtherSource(interfaces);
    const own = {
      asn: localAsn,
      holdSeconds: holdMs / 1_000,
      routerId: routerId(this.#hops.ipv4, node),
      // Offer all families, even without a next hop: the interface may get an address later,
      // and a session cannot add any.
      families: FAMILIES,
      extendedNextHop: isLinkLocal(local) || (isIPv6(local) && this.#hops.ipv4 === null),
    };
    this.#apply(beginSession({ own, asn: remoteAsn }, performance.now()));
  }

  #candidates(interfaces: Interfaces): string[] {
    const addresses = addressesOn(this.#interface, interfaces);
    return addresses.filter((ip) => ip === this.#localAddress || !this.#options.isUnusable(ip));
  }

  #hasOtherSource(interfaces: Interfaces): boolean {
    const others = this.#candidates(interfaces).filter((ip) => ip !== this.#localAddress);
    return isReplaced(this.#localAddress, others);
  }

  #advance(step: (session: SessionState) => Step): void {
    if (this.#session !== null && !this.#isClosed) this.#apply(step(this.#session));
  }

  #apply({ state, send, end, refresh }: Step): void {
    const wasEstablished = this.state === 'established';
    for (const bytes of send) this.#socket.write(bytes);
    if (end !== '') return this.end(end);
    if (this.#socket.writableLength > UNSENT_MAX_BYTES) return this.end('the neighbor does not read');
    this.#session = state;
    clearTimeout(this.#timer);
    const delayMs = nextMs(state) - performance.now();
    // Waiting data is read first: this process may have been paused while the router kept sending.
    const onTimer = (): void => void setImmediate(() => this.#advance((session) => tick(session, performance.now())));
    if (Number.isFinite(delayMs)) this.#timer = setTimeout(onTimer, Math.max(0, delayMs));
    if (state.phase === 'established' && !wasEstablished) {
      this.#writeRoutes();
      for (const family of state.open?.families ?? []) this.#socket.write(endOfRib(family));
      this.#options.onEstablished(this.#localAddress);
    } else if (refresh.length > 0) {
      this.#sent = markForRefresh(this.#sent, refresh);
      this.#writeRoutes();
    }
  }

  /** Returns false if there was nothing to send. */
  #writeRoutes(): boolean {
    const open = this.#session?.open;
    if (this.state !== 'established' || !open || this.#isClosed) return false;
    const { localAsn: asn, announcement } = this.#options;
    const { routes, attributes } = announcement();
    const attrs = { ...attributes, asn, internal: open.asn === asn, fourByteAsn: open.fourByteAsn };
    const { sent, messages } = routeChanges(this.#sent, routes, this.#usableHops(), attrs);
    this.#sent = sent;
    for (const bytes of messages) this.#socket.write(bytes);
    return messages.length > 0;
  }

  #usableHops(): NextHops {
    const session = this.#session;
    if (session?.phase !== 'established' || session.open === null) return NO_NEXT_HOPS;
    const { families, extendedNextHop } = session.open;
    const ipv4 = extendedNextHop && session.config.own.extendedNextHop ? this.#hops.ipv6 : this.#hops.ipv4;
    return { ipv4: families.includes('ipv4') ? ipv4 : null, ipv6: families.includes('ipv6') ? this.#hops.ipv6 : null };
  }
}

/**
 * Returns a router ID, which must be unique in the AS: an IPv4 address if there is one,
 * otherwise a hash of the node name.
 */
function routerId(ipv4: string | null, node: string): number {
  if (ipv4 !== null) return addressBytes(ipv4).readUInt32BE(0);
  return createHash('sha256').update(node).digest().readUInt32BE(0) || 1;
}
