/**
 * Decides which virtual addresses this node announces over BGP. If the node drains, an anycast address is removed in
 * stages: graceful shutdown (RFC 8326), then the route is withdrawn, then the address is removed. In all other cases
 * the route is withdrawn at once.
 */
import type { AddressStatus, BgpNeighborStatus, SteeredAddress, SteeringView } from '@flotilla/shared';
import { parseCidr } from '../system/ip.ts';
import { WITHDRAWN_MS } from './limits.ts';
import { Speaker } from './speaker.ts';
import { familyOfIp } from './update.ts';

/** `graceful`: routers prefer other paths. `withdrawn`: the withdrawal is propagating. `off`: safe to remove. */
type Stage = 'graceful' | 'withdrawn' | 'off';

interface Leaving {
  stage: Stage;
  timer: NodeJS.Timeout | undefined;
}

export interface AnycastOptions {
  readonly node: string;
  readonly nowMs: () => number;
  /** Whether duplicate address detection is still running, or has failed, for an address of the machine. */
  readonly isTentative: (ip: string) => boolean;
  /** Called when the result of `addresses()` changes because a drain has finished. */
  readonly onStage: () => void;
  readonly onStatus: () => void;
}

export class Anycast {
  readonly #options: AnycastOptions;
  readonly #speaker: Speaker;
  #view: SteeringView | null = null;
  #virtual = new Set<string>();
  /** The IP addresses that are on an interface, without the prefix length, which does not affect a route. */
  #held = new Set<string>();
  readonly #leaving = new Map<string, Leaving>();
  /** When the node's lease for anycast addresses expires. */
  #untilMs = 0;
  #expiryTimer: NodeJS.Timeout | undefined;

  constructor(options: AnycastOptions) {
    this.#options = options;
    const isUnusable = (ip: string): boolean => this.#virtual.has(ip) || options.isTentative(ip);
    this.#speaker = new Speaker({ node: options.node, isUnusable, onChange: options.onStatus });
  }

  get neighbors(): readonly BgpNeighborStatus[] {
    return this.#speaker.status;
  }

  update(view: SteeringView): void {
    this.#view = view;
    this.#virtual = new Set(view.addresses.map(({ address }) => parseCidr(address).ip));
    const tasks = new Map(this.#addresses().map(({ address, task }) => [address, task]));
    for (const [address, { timer }] of this.#leaving) {
      if (tasks.get(address) === 'yield') continue;
      clearTimeout(timer);
      this.#leaving.delete(address);
    }
    for (const [address, task] of tasks)
      if (task === 'yield' && !this.#leaving.has(address)) this.#leave(address, view.bgp?.gracefulShutdownMs ?? 0);
    this.#speaker.configure(view.bgp);
    this.#announce();
  }

  /** The addresses of the view. A draining anycast address keeps the task `hold` until its route is withdrawn. */
  addresses(): readonly SteeredAddress[] {
    return (this.#view?.addresses ?? []).map((entry) => {
      const isLeaving =
        entry.mode === 'anycast' && entry.task === 'yield' && this.#leaving.get(entry.address)?.stage !== 'off';
      return isLeaving ? { ...entry, task: 'hold' } : entry;
    });
  }

  /**
   * Records which addresses are on an interface; only those are announced. Call it after every link or address change.
   */
  setHeld(addresses: readonly AddressStatus[]): void {
    const held = new Set(addresses.flatMap(({ address, held: isHeld }) => (isHeld ? [parseCidr(address).ip] : [])));
    if (held.symmetricDifference(this.#held).size > 0) {
      this.#held = held;
      this.#announce();
    }
    this.#speaker.checkMachine();
  }

  /**
   * Marks the addresses with one holder whose family no session can announce, so that the cluster prefers other nodes.
   * The cluster itself knows only whether a node has any session.
   */
  markUnreachable(addresses: readonly AddressStatus[]): readonly AddressStatus[] {
    const { hasSession, families } = this.#speaker;
    if (!hasSession) return addresses;
    const single = new Set(this.#view?.addresses.flatMap(({ name, mode }) => (mode === 'single' ? [name] : [])));
    const announced = single.intersection(new Set(this.#view?.bgp?.announce));
    return addresses.map((status) => {
      if (!announced.has(status.name) || families.has(familyOfIp(parseCidr(status.address).ip))) return status;
      return {
        ...status,
        isUnreachable: true,
        fault: status.fault || 'no BGP session can announce its address family',
      };
    });
  }

  renewed(untilMs: number): void {
    const wasExpired = this.#untilMs <= this.#options.nowMs();
    this.#untilMs = Math.max(untilMs, this.#untilMs);
    clearTimeout(this.#expiryTimer);
    // The lease may already have expired if the renewal was delayed.
    this.#expiryTimer = setTimeout(() => this.#announce(), Math.max(0, this.#untilMs - this.#options.nowMs()) + 1);
    if (wasExpired) this.#announce();
  }

  /** Closes all sessions, so that routers stop sending traffic to this node. */
  async close(): Promise<void> {
    clearTimeout(this.#expiryTimer);
    for (const { timer } of this.#leaving.values()) clearTimeout(timer);
    await this.#speaker.close();
  }

  #addresses(): SteeredAddress[] {
    return (this.#view?.addresses ?? []).filter(({ mode }) => mode === 'anycast');
  }

  #leave(address: string, gracefulShutdownMs: number): void {
    const leaving: Leaving = { stage: 'graceful', timer: undefined };
    this.#leaving.set(address, leaving);
    const enter = (stage: Stage): void => {
      leaving.stage = stage;
      this.#announce();
      if (stage === 'withdrawn') leaving.timer = setTimeout(() => enter('off'), WITHDRAWN_MS);
      else this.#options.onStage();
    };
    if (!this.#speaker.hasSession || !this.#held.has(parseCidr(address).ip)) leaving.stage = 'off';
    else leaving.timer = setTimeout(() => enter('withdrawn'), gracefulShutdownMs);
  }

  #announce(): void {
    const routes = (this.#view?.addresses ?? [])
      .filter((entry) => this.#isAnnounced(entry))
      .map(({ address }) => {
        const { ip } = parseCidr(address);
        return { ip, family: familyOfIp(ip), leaving: this.#leaving.has(address) };
      });
    this.#speaker.announce(routes);
  }

  #isAnnounced({ name, address, mode, task }: SteeredAddress): boolean {
    if (task === 'none' || !this.#held.has(parseCidr(address).ip)) return false;
    // No expiry check is needed here: the address is removed from the interface when its lease ends.
    if (mode === 'single') return this.#view?.bgp?.announce.includes(name) === true;
    return this.#untilMs > this.#options.nowMs() && (this.#leaving.get(address)?.stage ?? 'graceful') === 'graceful';
  }
}
