/** Connects this node's visitor and holder to those of the other nodes, and gives an unreachable address away. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseHostPort, type ProblemCode, problemId } from '@flotilla/shared';
import { virtualIp } from '@flotilla/shared/schema';
import type { NodeServices } from '../../node/feature.ts';
import type { Finding } from '../../node/finding.ts';
import type { Member } from '../../node/member.ts';
import type { PeerChannel } from '../../rpc/peer-links.ts';
import { addressLease, isAvoidedByOthers, singleAddresses, standbysOf } from '../steering/state/index.ts';
import { Avoidance } from './avoidance.ts';
import { Holder } from './holder.ts';
import { HostVisits } from './host-visits.ts';
import { type Path, Targets } from './targets.ts';
import { visitHost, visitPort } from './visit.ts';
import { type HeldPath, type VisitVerdict, Visitor } from './visitor.ts';
import { WorkedPaths } from './worked-paths.ts';

/** In a larger cluster, only the first nodes visit, so that the number of links grows in proportion. */
const VISITORS_COUNT = 4;
const STANDBYS_MAX_COUNT = 8;
const MOVES_MAX_COUNT = 32;
const MOVE_RETRY_MS = 10_000;
/** A standby that is unreachable too has reported that within this time, so that the address does not go there. */
const AVOID_DELAY_MS = 1_500;
/** Longer than a visit. */
const CHECK_TIMEOUT_MS = 2_500;

type Message =
  | { readonly type: 'verdict'; readonly key: string; readonly verdict: VisitVerdict }
  | { readonly type: 'visit' | 'forget' | 'repeat'; readonly key: string }
  | { readonly type: 'avoid' | 'check'; readonly path: Path }
  | { readonly type: 'checked'; readonly path: Path; readonly isOpen: boolean };

/** The standbys that are in neither list could not be judged. */
interface Standbys {
  readonly name: string;
  readonly reached: string[];
  readonly closed: string[];
}

export class Visits {
  readonly targets = new Targets();
  readonly holder: Holder;
  readonly #member: Member;
  readonly #publisher: NodeServices['publisher'];
  readonly #channel: PeerChannel<Message>;
  readonly #linked = new Set<string>();
  readonly #visitor: Visitor;
  readonly #worked: WorkedPaths;
  readonly #hosts: HostVisits;
  readonly #avoidance = new Avoidance();
  /** The visits to this node's own address for which it has asked a peer, by port. */
  readonly #checks = new Map<number, PromiseWithResolvers<boolean | null>>();
  #paths: readonly HeldPath[] = [];
  #pathsKey = '';
  #watchedIps = '';
  #isVisiting = false;
  #moveDueMs = 0;

  constructor({ peerLinks, publisher, settings, log }: NodeServices, member: Member) {
    this.#member = member;
    this.#publisher = publisher;
    const nowMs = (): number => performance.now();
    const recorded = (code: ProblemCode, subject: string) => member.host.state.problems.get(problemId(code, subject));
    const severityOf = (key: string) => recorded('address-unreachable', key)?.severity;
    this.#worked = new WorkedPaths(settings.dataDir, log);
    this.#visitor = new Visitor({
      visit: visitPort,
      onVerdict: ({ holder, key }, verdict) => this.#channel.send(holder, { type: 'verdict', key, verdict }),
      hasWorkedBefore: (key) => this.#worked.has(key) || severityOf(key) !== undefined,
      nowMs,
    });
    this.holder = new Holder({
      tell: (type, key) => {
        if (type === 'forget') this.#visitor.forget(key);
        this.#broadcast({ type, key });
      },
      onReached: ({ key }) => this.#avoidance.remove((path) => path.key === key),
      recorded: severityOf,
    });
    this.#hosts = new HostVisits({
      targets: this.targets,
      visit: visitHost,
      recorded: (host) => recorded('certificate-wrong', host)?.summary.replace(/ \(seen on .*/, ''),
      nowMs,
    });
    this.#channel = peerLinks.channel<Message>('visits', {
      onOpen: (peer) => {
        this.#linked.add(peer);
        this.#visitor.repeatFor(peer);
      },
      onMessage: (peer, message) => this.#receive(peer, message),
      onClose: (peer) => {
        this.#linked.delete(peer);
        this.holder.removeVisitor(peer);
      },
    });
  }

  /** Stays true until a round has withdrawn everything that concerns the last address. */
  get hasAddresses(): boolean {
    return this.#pathsKey !== '';
  }

  onRound(): void {
    const { state, nodeId } = this.#member.host;
    if (!this.#member.opened) return;
    this.#connect();
    this.#readPaths();
    if (this.#isVisiting) {
      this.#visitor.run((holder) => this.#linked.has(holder));
      this.#hosts.run(this.#paths, ({ key }) => this.#visitor.isReached(key) || this.#holds(key));
    }
    // Until the first routing snapshot, no path is known.
    if (this.targets.version > 0) this.#worked.save(this.#visitor.workedKeys);
    this.holder.judge(performance.now());
    this.#watchArrivals();
    const { unreachable } = this.holder;
    if (unreachable.length > 0 && performance.now() >= this.#moveDueMs) {
      this.#moveDueMs = performance.now() + MOVE_RETRY_MS;
      // An address moves only once. If the next holder is unreachable too, the cause is probably not on the nodes.
      // Nor does a move help against another machine that claims the address.
      const claimed = this.#member.service('steering').status?.addresses.filter(({ rival }) => rival !== undefined);
      const movable = unreachable.filter(
        ({ name }) => !isAvoidedByOthers(state, name, nodeId) && claimed?.some((item) => item.name === name) !== true,
      );
      for (const path of movable.slice(0, MOVES_MAX_COUNT)) void this.#giveAway(path);
    }
    // A drain is how an operator says that the node has been repaired.
    this.#avoidance.remove(({ key }) => state.drains.has(nodeId) || !this.#paths.some((path) => path.key === key));
    for (const path of this.#avoidance.takeDue(performance.now())) void this.#isOpenHere(path);
    this.#member.service('steering').handicaps.unreachable = this.#avoidance.paths.map(({ name }) => name);
  }

  findings(): Finding[] {
    const { nodeId } = this.#member.host;
    const unreachable = this.holder.unreachable.map(({ key }): Finding => {
      const isDead = this.holder.isDead(key);
      const cause = `no other node gets through to ${nodeId}, which holds the address`;
      const summary = `${isDead ? 'Clients cannot' : 'New clients may be unable to'} connect to ${key}: ${cause}`;
      const effect = `Check the firewall of ${nodeId}. If it admits only a CDN, the next connection from there ends this.`;
      return {
        code: 'address-unreachable',
        subject: key,
        summary,
        effect,
        seenOn: [],
        ...(!isDead && { severity: 'warning' }),
      };
    });
    const avoided = this.#avoidance.paths.map(({ key }) => key).join(', ');
    const summary = `Other nodes could not connect to ${avoided} on ${nodeId}. Check its firewall; if this stays after the repair, drain and undrain the node`;
    const ofNode: Finding[] = avoided === '' ? [] : [{ code: 'node-unreachable', subject: nodeId, summary }];
    return [...unreachable, ...ofNode, ...this.#hosts.findings()];
  }

  /** Checks the standbys of the addresses that this node holds. */
  checkStandbys(): Promise<Standbys[]> {
    const own = this.#paths.filter(({ holder }) => holder === this.#member.host.nodeId);
    const addresses = [...Map.groupBy(own, ({ name }) => name)].slice(0, MOVES_MAX_COUNT);
    return Promise.all(addresses.map(([name, paths]) => this.#standbysFor(name, paths)));
  }

  close(): void {
    this.#channel.close();
  }

  #holds(key: string): boolean {
    return this.#paths.some((path) => path.key === key && path.holder === this.#member.host.nodeId);
  }

  #connect(): void {
    const { state, nodeId } = this.#member.host;
    const members = state.members.sortedKeys();
    const visitors = members.filter((id) => state.members.get(id)?.alive === true).slice(0, VISITORS_COUNT);
    const isUsed = singleAddresses(state).length > 0;
    this.#isVisiting = visitors.includes(nodeId);
    this.#channel.connect(isUsed ? (this.#isVisiting ? members : visitors) : []);
  }

  /** An address without a holder has the holder '', and is not visited. */
  #readPaths(): void {
    const { state, nodeId } = this.#member.host;
    const addresses = singleAddresses(state).map((item) => {
      const holder = state.leases.get(addressLease(item.address))?.holder ?? '';
      return { item, holder: state.steerers.get(holder)?.can.includes(item.name) === true ? holder : '' };
    });
    const key = addresses
      .map(({ item, holder }) => `${item.name} ${item.address} ${holder} ${this.targets.version}`)
      .join();
    if (key === this.#pathsKey) return;
    this.#pathsKey = key;
    this.#paths = addresses.flatMap(({ item, holder }) =>
      this.targets.pathsOf(item.name, virtualIp(item)).map((path) => ({ ...path, holder })),
    );
    this.#visitor.setPaths(this.#paths);
    const own = this.#paths.filter(({ holder }) => holder === nodeId);
    this.holder.setPaths(own);
    // A visitor may have learned of the new holder or port before this node, and sent its verdict too early.
    if (own.length > 0) this.#broadcast({ type: 'repeat', key: '' });
  }

  #watchArrivals(): void {
    const ips = this.holder.doubtedIps;
    if (ips.join() === this.#watchedIps) return;
    this.#watchedIps = ips.join();
    this.#publisher.retain({ type: 'watch-arrivals', ips });
  }

  async #giveAway(path: Path): Promise<void> {
    const { reached } = await this.#standbysFor(path.name, [path]);
    if (reached.length > 0 && this.holder.unreachable.some(({ key }) => key === path.key)) this.#avoidance.add(path);
  }

  /**
   * A firewall may admit only a CDN, or only the virtual address. So a port counts as closed on a standby only if it is
   * open on another node. Such a standby becomes the last choice, if there is a better one.
   */
  async #standbysFor(name: string, paths: readonly Path[]): Promise<Standbys> {
    const { state, nodeId } = this.#member.host;
    const ids = standbysOf(state, name, nodeId).slice(0, STANDBYS_MAX_COUNT);
    const [reached, closed] = [new Set(ids), new Map<string, Path>()];
    const check = async (path: Path): Promise<void> => {
      const isOpenHere = this.#isOpenHere(path);
      const areOpen = await Promise.all(ids.map((id) => this.#isOpenAt(id, path)));
      const isTelling = areOpen.includes(true) || (await isOpenHere) === true;
      for (const id of ids.filter((_, at) => areOpen[at] !== true)) {
        reached.delete(id);
        if (isTelling) closed.set(id, path);
      }
    };
    await Promise.all(paths.map(check));
    if (closed.size > 0 && closed.size < ids.length) {
      for (const [id, path] of closed) this.#channel.send(id, { type: 'avoid', path });
      await sleep(AVOID_DELAY_MS, undefined, { ref: false });
    }
    return { name, reached: [...reached], closed: [...closed.keys()] };
  }

  /** Has a peer visit the port at this node's own address. Returns null if none responds. */
  #isOpenHere(path: Path): Promise<boolean | null> {
    const [peer = ''] = this.#linked;
    this.#channel.send(peer, { type: 'check', path });
    const { promise, resolve } = this.#checks.getOrInsertComputed(path.port, () => Promise.withResolvers());
    const timer = setTimeout(resolve, CHECK_TIMEOUT_MS, null).unref();
    return promise.finally(() => {
      clearTimeout(timer);
      this.#checks.delete(path.port);
    });
  }

  /** Visits the port at a node's own address. If the listener is not there, a refusal shows that no firewall drops it. */
  async #isOpenAt(id: string, { port, isOnAllAddresses }: Path): Promise<boolean> {
    const address = parseHostPort(this.#member.host.state.members.get(id)?.api ?? '');
    const result = address === null ? 'silent' : await visitPort(address.host, port);
    return result === 'refused' ? !isOnAllAddresses : result !== 'silent';
  }

  #broadcast(message: Message): void {
    for (const peer of this.#linked) this.#channel.send(peer, message);
  }

  #receive(peer: string, message: Message): void {
    switch (message.type) {
      case 'verdict':
        return this.holder.noteVerdict(peer, message.key, message.verdict);
      case 'visit':
        return this.#visitor.visitSoon(message.key);
      case 'forget':
        return this.#visitor.forget(message.key);
      case 'repeat':
        return this.#visitor.repeatFor(peer);
      case 'avoid':
        return this.#avoidance.add(message.path, true);
      case 'check': {
        const reply = (isOpen: boolean) => this.#channel.send(peer, { type: 'checked', path: message.path, isOpen });
        return void this.#isOpenAt(peer, message.path).then(reply);
      }
      case 'checked':
        this.#checks.get(message.path.port)?.resolve(message.isOpen);
        return this.#avoidance.noteCheck(message.path, message.isOpen);
    }
  }
}
