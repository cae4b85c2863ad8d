/**
 * Brings the addresses of this machine's interfaces in line with what the node says, and lets none outlive its lease.
 *
 * Every address has a lifetime in the kernel that ends before the lease does, so a process that is paused, stalled or dead loses
 * it. Renewing asks for another scope than the address has: the kernel ignores that for an address that is there, and refuses it
 * for one that has ended meanwhile, so a renewal that comes late brings nothing back.
 */
import { type AddressStatus, LEASE_OVERDUE_LEFT_MS, type SteeredAddress } from '@flotilla/shared';
import { announce, isAnswered } from './announce.ts';
import { Announcer } from './announcer.ts';
import { type Device, devicesHere, findDevice, LOOPBACK, placeOf } from './device.ts';
import { ForeignAddresses } from './foreign.ts';
import { Handover } from './handover.ts';
import { IpTool, isUnanswered } from './ip-tool.ts';
import {
  AGAIN_AFTER_MS,
  ANNOUNCE_EVERY_MS,
  COMMAND_MAX_MS,
  KERNEL_SLACK_MS,
  LOOK_EVERY_MS,
  REFUSED_MAX_MS,
  REFUSED_MIN_MS,
} from './limits.ts';

interface Held {
  readonly device: Device;
  /** What the configuration said of its place. */
  readonly place: string;
  /** The kernel has removed it by then, whatever became of our commands. */
  goneMs: number;
  /** `ip` did not say whether it is there. */
  isDoubtful: boolean;
}

interface Refused {
  readonly fault: string;
  readonly waitMs: number;
  readonly untilMs: number;
}

export interface KeeperOptions {
  readonly node: string;
  readonly nowMs: () => number;
  readonly onReleased: (token: number, link: string) => void;
  readonly onStatus: () => void;
}

export class Keeper {
  readonly #options: KeeperOptions;
  readonly #ip = new IpTool();
  readonly #handover: Handover;
  readonly #held = new Map<string, Held>();
  readonly #foreign: ForeignAddresses;
  readonly #faults = new Map<string, string>();
  readonly #announcer = new Announcer(
    (address) => this.#announcedOn(address),
    (address, fault) => this.#faults.set(address, fault === '' ? '' : `cannot be announced to neighbours: ${fault}`),
  );
  readonly #refused = new Map<string, Refused>();
  /** Of leases that were given back: others may have the addresses, whatever is said of them later. */
  #returned = new Set<number>();
  readonly #asking = new Set<string>();
  readonly #unclaimed = new Set<string>();
  /** By token; 0: what needs no lease. */
  #until = new Map<number, number>();
  #wanted = new Map<string, SteeredAddress>();
  #busy: Promise<void> | null = null;
  #again = false;
  #isOver = false;
  #told = '';
  readonly #announcing: NodeJS.Timeout;
  readonly #looking: NodeJS.Timeout;
  #retry: NodeJS.Timeout | undefined;

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.#handover = new Handover(options.node, this.#ip);
    this.#foreign = new ForeignAddresses(options.nowMs);
    this.#announcing = setInterval(() => this.announceAll(), ANNOUNCE_EVERY_MS);
    this.#looking = setInterval(() => {
      for (const [address, device] of this.#foreign.fresh) announceOn([address], device);
      this.#run();
    }, LOOK_EVERY_MS);
  }

  async start(): Promise<void> {
    await Promise.all([this.#handover.clean(), this.#announcer.check()]);
  }

  want(addresses: readonly SteeredAddress[]): void {
    if (this.#isOver) return;
    this.#wanted = new Map(addresses.map((one) => [one.address, one]));
    this.#run();
  }

  renewed(tokens: readonly number[], untilMs: number): void {
    const overdueMs = this.#options.nowMs() + LEASE_OVERDUE_LEFT_MS;
    const late = new Set(tokens.filter((token) => (this.#until.get(token) ?? Infinity) <= overdueMs));
    // Another node may have stood in meanwhile.
    for (const { address, token } of this.#wanted.values()) if (late.has(token)) this.#announcer.repeatedly(address);
    for (const token of tokens) this.#until.set(token, Math.max(untilMs, this.#until.get(token) ?? 0));
    this.#run();
  }

  /** An interface that is down is none, and neither is one that refused the address: another node is to have it then. */
  status(): AddressStatus[] {
    const devices = devicesHere();
    return [...this.#wanted.values()].map((one) => {
      const { name, address } = one;
      const device = this.#deviceOf(one, devices);
      const refused = this.#refused.get(address);
      const place = this.#foreign.deviceOf(address);
      const common = { name, address, held: this.#held.has(address), foreign: place !== null };
      if (place !== null) {
        const remedy = 'remove it there (Pacemaker, keepalived, the network configuration) or from steering.addresses';
        return { ...common, interface: null, fault: `another program has it on ${place}: ${remedy}` };
      }
      if (device !== null && refused !== undefined && this.#options.nowMs() < refused.untilMs)
        return { ...common, interface: null, fault: `refused by ${device.name}: ${refused.fault}` };
      const none = `no interface ${one.interface ?? `has a network that contains ${address}`}`;
      const fault = device === null ? none : (this.#faults.get(address) ?? '');
      return { ...common, interface: device?.name ?? null, fault };
    });
  }

  /** What a move of addresses lacks; '' where nothing. */
  get handoverFault(): string {
    return this.#handover.fault;
  }

  get announceFault(): string {
    return this.#announcer.fault;
  }

  announceAll(): void {
    for (const address of this.#held.keys()) this.#announcer.once(address);
  }

  /** Draws the packets for addresses of another node to this machine, without taking the addresses. */
  async standIn(addresses: readonly string[], untilMs: number): Promise<void> {
    await this.#handover.standIn(addresses);
    if (this.#options.nowMs() >= untilMs) return;
    const usable = this.status().filter(({ address }) => addresses.includes(address));
    for (const [device, some] of Map.groupBy(usable, (one) => one.interface))
      if (device !== null)
        announceOn(
          some.map(({ address }) => address),
          device,
        );
  }

  /** No listener takes connections any more. */
  async closing(): Promise<void> {
    await this.#handover.close();
  }

  /** Everything off the interfaces, at once; resolves when it is, by our commands or by the kernel. */
  async drop(): Promise<void> {
    this.#isOver = true;
    clearInterval(this.#announcing);
    clearInterval(this.#looking);
    this.#wanted = new Map();
    await this.#busy;
    while (this.#held.size > 0) {
      const gone = await Promise.all([...this.#held.keys()].map((address) => this.#remove(address)));
      if (gone.includes(false)) await new Promise((resolve) => void setTimeout(resolve, AGAIN_AFTER_MS));
    }
    clearTimeout(this.#retry);
    await this.#handover.clean();
    this.#ip.close();
  }

  #run(): void {
    if (this.#busy !== null) {
      this.#again = true;
      return;
    }
    this.#busy = this.#all().finally(() => {
      this.#busy = null;
      if (!this.#again) return;
      this.#again = false;
      this.#run();
    });
  }

  async #all(): Promise<void> {
    await this.#look();
    const known = new Set([...this.#held.keys(), ...this.#handover.left]);
    const gone = [...known].filter((address) => !this.#wanted.has(address));
    const tasks = [...this.#wanted.values()].map((one) => this.#follow(one));
    await Promise.all([...tasks, ...gone.map((address) => this.#takeAway(address))]);
    const tokens = new Set([0, ...[...this.#wanted.values()].map(({ token }) => token)]);
    this.#until = new Map([...this.#until].filter(([token]) => tokens.has(token)));
    this.#returned = new Set([...this.#returned].filter((token) => tokens.has(token)));
    const status = JSON.stringify(this.status());
    if (status === this.#told) return;
    this.#told = status;
    this.#options.onStatus();
  }

  /** Anycast addresses are on the loopback interface, where other programs may have them, too. */
  async #look(): Promise<void> {
    const single = [...this.#wanted.values()].flatMap(({ mode, address }) => (mode === 'single' ? [address] : []));
    await this.#foreign.look(single, (address, { cidr }) => this.#held.has(address) && cidr === address);
  }

  async #follow(one: SteeredAddress): Promise<void> {
    const { address, task, token } = one;
    if (task === 'hold' && !this.#returned.has(token)) return this.#hold(one);
    if (task === 'none' && one.mode === 'single') return this.#takeAway(address);
    const held = this.#held.get(address);
    if (held !== undefined) {
      await this.#handover.leave(address, held.device.name);
      if (!(await this.#remove(address))) return;
    }
    if (token === 0) return;
    this.#returned.add(token);
    this.#options.onReleased(token, held?.device.link ?? '');
  }

  async #takeAway(address: string): Promise<void> {
    if (await this.#remove(address)) await this.#handover.forget(address);
  }

  async #hold(one: SteeredAddress): Promise<void> {
    const { address } = one;
    // Its lease goes back once the cluster knows.
    if (this.#foreign.deviceOf(address) !== null) return void (await this.#remove(address));
    let held = this.#held.get(address);
    const isElsewhere =
      held !== undefined && held.place !== placeIn(one) && held.device.name !== this.#deviceOf(one)?.name;
    if (isElsewhere || held?.isDoubtful === true) {
      if (!(await this.#remove(address))) return;
      held = undefined;
    }
    if (held !== undefined && (await this.#renew(one, held))) return;
    const device = held?.device ?? this.#deviceOf(one);
    if (device !== null) await this.#add(one, device);
  }

  /** Whole seconds that the kernel may keep it, so that it is gone before the lease is over; 0: too late. */
  #lifeSeconds({ token }: SteeredAddress): number {
    const leftMs = (this.#until.get(token) ?? 0) - this.#options.nowMs();
    return Math.max(0, Math.floor((leftMs - KERNEL_SLACK_MS) / 1_000));
  }

  /** The command took long, or this process was paused meanwhile: the address could outlive its lease. */
  #isTooLong({ token }: SteeredAddress, life: number): boolean {
    const leftMs = (this.#until.get(token) ?? 0) - this.#options.nowMs();
    return leftMs < life * 1_000 + KERNEL_SLACK_MS - COMMAND_MAX_MS;
  }

  /** False where the address is there no more. `isLate`: it may have been given too much time, which cannot stay. */
  async #renew(one: SteeredAddress, held: Held, isLate = false): Promise<boolean> {
    const { address } = one;
    const life = this.#lifeSeconds(one);
    // Not renewed in time: the kernel ends it, or the next renewal of the lease keeps it.
    if (life === 0) return !isLate || !(await this.#remove(address));
    const scope = held.device === LOOPBACK || placeOf(address).isV6 ? '' : 'scope link ';
    const fault = await this.#ip.run(
      `addr change ${onDevice(address, held.device)} ${scope}${search(one)}valid_lft ${life} preferred_lft 0`,
    );
    if (fault !== '' && !isUnanswered(fault)) {
      this.#held.delete(address);
      return false;
    }
    this.#note(held, life, fault);
    return held.isDoubtful || !this.#isTooLong(one, life) || this.#renew(one, held, true);
  }

  #note(held: Held, life: number, fault: string): void {
    held.goneMs = Math.max(held.goneMs, this.#options.nowMs() + life * 1_000 + KERNEL_SLACK_MS);
    held.isDoubtful = isUnanswered(fault);
  }

  async #add(one: SteeredAddress, device: Device): Promise<void> {
    const { address, formerLink } = one;
    if (this.#lifeSeconds(one) === 0 || (one.isOrphan && !this.#isUnclaimed(address, device))) return;
    // On the loopback interface, connections are served all the time: there it goes after the address has come.
    if (device !== LOOPBACK && formerLink !== null && formerLink !== '')
      await this.#handover.adopt({ address, device: device.name, link: device.link, formerLink });
    else if (device !== LOOPBACK) await this.#handover.forget(address);
    // Looked at last: whatever was done before may have taken long.
    const life = this.#lifeSeconds(one);
    if (life === 0) return;
    const fault = await this.#ip.run(
      `addr add ${onDevice(address, device)} ${search(one)}valid_lft ${life} preferred_lft 0`,
    );
    const wasThere = /exists|already assigned/i.test(fault);
    if (wasThere) {
      await this.#look();
      if (this.#foreign.deviceOf(address) !== null) return;
    }
    if (fault !== '' && !wasThere) this.#refuse(address, fault);
    if (fault !== '' && !wasThere && !isUnanswered(fault)) return;
    const held: Held = { device, place: placeIn(one), goneMs: 0, isDoubtful: false };
    this.#note(held, life, fault);
    this.#held.set(address, held);
    if (held.isDoubtful) return;
    if (device === LOOPBACK) await this.#handover.forget(address);
    // One that was there, left by a former run, has any time.
    if ((wasThere || this.#isTooLong(one, life)) && !(await this.#renew(one, held, true))) return;
    this.#refused.delete(address);
    this.#faults.delete(address);
    this.#announcer.repeatedly(address);
  }

  #refuse(address: string, fault: string): void {
    const before = this.#refused.get(address);
    const nowMs = this.#options.nowMs();
    if (before !== undefined && nowMs < before.untilMs) return;
    const waitMs = Math.min(REFUSED_MAX_MS, before === undefined ? REFUSED_MIN_MS : 2 * before.waitMs);
    this.#refused.set(address, { fault, waitMs, untilMs: nowMs + waitMs });
  }

  /** False until three questions for the address had no answer; asked beside everything else, since that takes seconds. */
  #isUnclaimed(address: string, { name }: Device): boolean {
    if (this.#unclaimed.delete(address)) return true;
    if (this.#asking.has(address)) return false;
    this.#asking.add(address);
    void isAnswered(address, name).then((isTaken) => {
      this.#asking.delete(address);
      this.#faults.set(address, isTaken ? 'another machine answers on it' : '');
      if (isTaken) return;
      this.#unclaimed.add(address);
      this.#run();
    });
    return false;
  }

  /** False while it may still be there: then nobody else may have it, and it is tried again soon. */
  async #remove(address: string): Promise<boolean> {
    const held = this.#held.get(address);
    if (held === undefined) return true;
    const fault = await this.#ip.run(`addr del ${onDevice(address, held.device)}`);
    const isGone = fault === '' || /^cannot (assign|find device)/i.test(fault);
    if (isGone || this.#options.nowMs() >= held.goneMs) return this.#held.delete(address);
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => this.#run(), AGAIN_AFTER_MS);
    return false;
  }

  /** Nowhere if the kernel may have found another holder. */
  #announcedOn(address: string): Device | undefined {
    const isSearched = this.#wanted.get(address)?.isOrphan === true && placeOf(address).isV6;
    return isSearched ? undefined : this.#held.get(address)?.device;
  }

  #deviceOf({ mode, address, interface: wanted }: SteeredAddress, devices = devicesHere()): Device | null {
    return mode === 'anycast' ? LOOPBACK : findDevice(address, wanted, devices);
  }
}

/** For addresses that this process does not hold. */
function announceOn(addresses: readonly string[], name: string): void {
  const link = devicesHere()[name]?.[0]?.mac;
  if (link !== undefined) void announce(addresses, { name, link });
}

/** The kernel's search for another holder of an IPv6 address takes a second. A lease makes it needless. */
function search({ address, isOrphan }: SteeredAddress): string {
  return placeOf(address).isV6 && !isOrphan ? 'nodad ' : '';
}

/** What says where an address belongs. */
function placeIn({ mode, interface: device }: SteeredAddress): string {
  return `${mode} ${device}`;
}

/** On the loopback interface alone, without its network: that would be taken for local as a whole. */
function onDevice(address: string, device: Device): string {
  const { ip, isV6 } = placeOf(address);
  return `${device === LOOPBACK ? `${ip}/${isV6 ? 128 : 32}` : address} dev ${device.name}`;
}
