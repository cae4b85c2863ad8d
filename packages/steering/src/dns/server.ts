/**
 * The DNS server of a node: follows what the node says that names stand for, and listens on each address of the machine by itself.
 * An answer over UDP must come from the address that was asked, which a socket for all addresses would not see to.
 */
import type { Socket } from 'node:dgram';
import { isIP, type Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { DnsView } from '@flotilla/shared';
import { errorText } from '@flotilla/shared';
import { answerQuery, resultOf } from './answer.ts';
import { LOOK_EVERY_MS, REMOVED_ADDRESS_LINGER_MS } from './limits.ts';
import { NetworkCounts } from './networks.ts';
import { Connections, listenTcp } from './tcp.ts';
import { listenUdp, type Responder } from './udp.ts';
import { Zones } from './zones.ts';

const PRIVILEGED_PORTS = 1_024;

interface Listening {
  readonly udp: Socket;
  readonly tcp: Server;
  readonly port: number;
  /** When the address was last seen on the machine. */
  seenMs: number;
}

export class DnsServer {
  /** By result. Those that alerts look for are there from the start. */
  readonly responses: Record<string, number> = { noerror: 0, nxdomain: 0, servfail: 0, refused: 0, limited: 0 };
  readonly #onStatus: () => void;
  readonly #listening = new Map<string, Listening>();
  readonly #faults = new Map<string, string>();
  readonly #counts = new NetworkCounts();
  readonly #connections: Connections;
  readonly #timer: NodeJS.Timeout;
  #view: DnsView;
  #zones: Zones;
  #looking: Promise<void> | null = null;
  /** `look` was called during a look, which may have read the addresses before they changed. */
  #looksAgain = false;
  #reportedFaults = '';
  /** Something was answered since the last look. */
  #isCounted = false;
  #isClosed = false;

  /** `onStatus`: called whenever `faults` has changed, and now and then while `responses` do. */
  constructor(view: DnsView, onStatus: () => void, { tcpIdleMs }: { readonly tcpIdleMs?: number } = {}) {
    this.#connections = new Connections(tcpIdleMs);
    this.#view = view;
    this.#zones = new Zones(view);
    this.#onStatus = onStatus;
    this.#timer = setInterval(() => {
      if (this.#isCounted) onStatus();
      this.#isCounted = false;
      void this.look();
    }, LOOK_EVERY_MS);
  }

  follow(view: DnsView): void {
    this.#view = view;
    this.#zones = new Zones(view);
    void this.look();
  }

  /** What keeps it from answering, for people. */
  get faults(): readonly string[] {
    return [...this.#faults.values(), ...publicAddressFaults(this.#view)];
  }

  /** Listens on addresses that came, and no longer on those that went. */
  look(): Promise<void> {
    this.#looksAgain = true;
    this.#looking ??= Promise.resolve().then(async () => {
      try {
        while (this.#looksAgain) await this.#look();
      } finally {
        this.#looking = null;
      }
    });
    return this.#looking;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await this.#looking;
    for (const key of this.#listening.keys()) this.#leave(key);
    this.#connections.closeAll();
  }

  async #look(): Promise<void> {
    this.#looksAgain = false;
    const { bindAddress, port } = this.#view;
    const wanted = new Map(ownAddresses(bindAddress).map((address) => [`${address} ${port}`, address]));
    const nowMs = performance.now();
    for (const [key, listening] of this.#listening) {
      if (wanted.has(key)) listening.seenMs = nowMs;
      else if (listening.port !== port || nowMs - listening.seenMs > REMOVED_ADDRESS_LINGER_MS) this.#leave(key);
    }
    for (const key of this.#faults.keys()) if (!wanted.has(key)) this.#faults.delete(key);
    for (const [key, address] of wanted) if (!this.#listening.has(key)) await this.#listen(key, { address, port });
    const faults = this.faults.join('\n');
    if (faults === this.#reportedFaults) return;
    this.#reportedFaults = faults;
    this.#onStatus();
  }

  async #listen(key: string, place: { readonly address: string; readonly port: number }): Promise<void> {
    if (this.#isClosed) return;
    try {
      const udp = await listenUdp(place.address, place.port, this.#responder(false));
      try {
        const tcp = await listenTcp(place, this.#responder(true), this.#connections);
        this.#listening.set(key, { udp, tcp, port: place.port, seenMs: performance.now() });
        this.#faults.delete(key);
      } catch (error) {
        udp.close();
        throw error;
      }
    } catch (error) {
      this.#faults.set(key, faultText(error, place));
    }
  }

  #leave(key: string): void {
    const listening = this.#listening.get(key);
    this.#listening.delete(key);
    listening?.udp.close();
    listening?.tcp.close();
  }

  #responder(overTcp: boolean): Responder {
    return (message, client) => {
      const { node, isStale = false, maxAnswersPerSecond: max } = this.#view;
      const isLimited = !overTcp && max > 0 && this.#counts.count(client, performance.now()) > max;
      const answer = answerQuery(message, {
        zones: this.#zones,
        overTcp,
        isLimited,
        isStale,
        node,
        random: Math.random,
      });
      if (answer === null) return null;
      const result = isLimited ? 'limited' : resultOf(answer);
      this.responses[result] = (this.responses[result] ?? 0) + 1;
      this.#isCounted = true;
      return answer;
    };
  }
}

/** Explains why answers lack addresses of this node. */
function publicAddressFaults({ node, sets, bindAddress, unservedAddresses = [] }: DnsView): string[] {
  const { nodes } = sets;
  if (nodes === undefined) return [];
  if (unservedAddresses.length > 0) {
    const why = `bindAddress ${bindAddress} accepts only IPv${isIP(bindAddress)} connections`;
    return [`DNS: answers omit ${unservedAddresses.join(', ')} because ${why}: set bindAddress to "::"`];
  }
  if (nodes.some(({ id }) => id === node)) return [];
  return ['DNS: this node is missing in answers because its address is not known: set publicAddresses'];
}

/** All but those that are of use on one link only, which a socket has to name. */
function ownAddresses(bindAddress: string): string[] {
  if (bindAddress !== '0.0.0.0' && bindAddress !== '::') return [bindAddress];
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const usable = all.filter(({ address, scopeid }) => isIP(address) === 4 || (bindAddress === '::' && !scopeid));
  return [...new Set(usable.map(({ address }) => address))];
}

function faultText(error: unknown, { address, port }: { readonly address: string; readonly port: number }): string {
  const code = (error as { code?: string }).code ?? '';
  const lacks = code === 'EACCES' && port < PRIVILEGED_PORTS;
  const why = lacks ? 'the capability CAP_NET_BIND_SERVICE is missing' : errorText(error);
  return `DNS: cannot listen on port ${port} of ${address}: ${why}`;
}
