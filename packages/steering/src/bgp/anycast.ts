/**
 * Decides which virtual addresses this node announces. An anycast address leaves in steps if the node drains: routers are asked to
 * prefer other paths, then the route is withdrawn, then the address is removed. In all other cases the route is withdrawn at once.
 */
import type { AddressStatus, BgpNeighborStatus, SteeredAddress, SteeringView } from '@flotilla/shared';
import { parseCidr } from '../system/ip.ts';
import { WITHDRAWN_MS } from './limits.ts';
import { Speaker } from './speaker.ts';
import { familyOfIp } from './update.ts';

/** asked: routers know that it goes; withdrawn: the last of them hears so now; off: it may be taken off the interface. */
type Stage = 'asked' | 'withdrawn' | 'off';

interface Leaving {
  stage: Stage;
  timer: NodeJS.Timeout | undefined;
}

export interface AnycastOptions {
  readonly node: string;
  readonly nowMs: () => number;
  /** Other addresses are to be held than before. */
  readonly onStage: () => void;
  readonly onStatus: () => void;
}

export class Anycast {
  readonly #options: AnycastOptions;
  readonly #speaker: Speaker;
  #view: SteeringView | null = null;
  #virtual = new Set<string>();
  /** On the interface, by address. */
  #held = new Set<string>();
  readonly #leaving = new Map<string, Leaving>();
  /** The node's word that it may have them ends then. */
  #untilMs = 0;
  #ending: NodeJS.Timeout | undefined;

  constructor(options: AnycastOptions) {
    this.#options = options;
    const isVirtual = (ip: string): boolean => this.#virtual.has(ip);
    this.#speaker = new Speaker({ node: options.node, isVirtual, onChange: options.onStatus });
  }

  get neighbors(): readonly BgpNeighborStatus[] {
    return this.#speaker.status;
  }

  follow(view: SteeringView): void {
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

  /** What the interfaces are to have now. */
  addresses(): readonly SteeredAddress[] {
    return (this.#view?.addresses ?? []).map((one) => {
      const isLeaving =
        one.mode === 'anycast' && one.task === 'yield' && this.#leaving.get(one.address)?.stage !== 'off';
      return isLeaving ? { ...one, task: 'hold' } : one;
    });
  }

  /** Only addresses that are on an interface are announced. Call it after every change of the machine's links and addresses. */
  noteHeld(addresses: readonly AddressStatus[]): void {
    const held = new Set(addresses.flatMap(({ address, held: isHeld }) => (isHeld ? [address] : [])));
    if (held.symmetricDifference(this.#held).size > 0) {
      this.#held = held;
      this.#announce();
    }
    this.#speaker.checkMachine();
  }

  renewed(untilMs: number): void {
    const wasOver = this.#untilMs <= this.#options.nowMs();
    this.#untilMs = Math.max(untilMs, this.#untilMs);
    clearTimeout(this.#ending);
    // It may be over already when this process was slow to hear it.
    this.#ending = setTimeout(() => this.#announce(), Math.max(0, this.#untilMs - this.#options.nowMs()) + 1);
    if (wasOver) this.#announce();
  }

  /** Routers send nothing more from then on. */
  async close(): Promise<void> {
    clearTimeout(this.#ending);
    for (const { timer } of this.#leaving.values()) clearTimeout(timer);
    await this.#speaker.close();
  }

  #addresses(): SteeredAddress[] {
    return (this.#view?.addresses ?? []).filter(({ mode }) => mode === 'anycast');
  }

  #leave(address: string, askedMs: number): void {
    const leaving: Leaving = { stage: 'asked', timer: undefined };
    this.#leaving.set(address, leaving);
    const enter = (stage: Stage): void => {
      leaving.stage = stage;
      this.#announce();
      if (stage === 'withdrawn') leaving.timer = setTimeout(() => enter('off'), WITHDRAWN_MS);
      else this.#options.onStage();
    };
    if (!this.#speaker.hasSession || !this.#held.has(address)) leaving.stage = 'off';
    else leaving.timer = setTimeout(() => enter('withdrawn'), askedMs);
  }

  #announce(): void {
    const routes = (this.#view?.addresses ?? [])
      .filter((one) => this.#isAnnounced(one))
      .map(({ address }) => {
        const { ip } = parseCidr(address);
        return { ip, family: familyOfIp(ip), leaving: this.#leaving.has(address) };
      });
    this.#speaker.announce(routes);
  }

  #isAnnounced({ name, address, mode, task }: SteeredAddress): boolean {
    if (task === 'none' || !this.#held.has(address)) return false;
    // Its lease limits how long it is on the interface.
    if (mode === 'single') return this.#view?.bgp?.announce.includes(name) === true;
    return this.#untilMs > this.#options.nowMs() && (this.#leaving.get(address)?.stage ?? 'asked') === 'asked';
  }
}
