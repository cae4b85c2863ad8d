/** Runs random events under traffic. Checks the session of every request, and the routing after each quiet period. */
import { CHANGES, FAULTS, REPAIRS } from './events.ts';
import { ObserverChecks } from './observers.ts';
import { decisions, ejectsAlone, expectation, isolation, observersOf, penalty } from './oracle.ts';
import { type Backend, type Client, type ModelNode, passes, POOL, type Server, type World } from './world.ts';

const EVENTS_COUNT = 16;
const SESSIONS_COUNT = 6;
/** Longer than it takes to detect a failure, to isolate a node and to drop the results of a lost observer. */
const QUIET_SECONDS = 20;

/** Situations that a run must check with each value of `observers`. */
export const SITUATIONS = [
  'a lone balancer with a witness',
  'a drained node',
  'a paused node',
  'an isolated node',
  'observers in equal numbers disagree',
  'a backend failed without a quorum',
  'a backend recovered without a quorum',
  'only an ejected backend is left',
  'only a held-down backend is left',
  'a session stayed',
  'a session stayed without a quorum',
  'a session was displaced',
] as const;

interface Session extends Client {
  /** The backend that the session must stay on, and the nodes that have served it from there without interruption. */
  home: { readonly backend: Backend; readonly nodes: Set<ModelNode>; readonly isContested: boolean } | null;
  /** The backends that nodes have used without a quorum. Such a move may replace the cluster's pin when they return. */
  readonly unmerged: Map<ModelNode, Set<string>>;
  /** True if a node has lent the session during the current check. It may yet return, so the nodes need not agree. */
  isLent?: boolean;
}

export class Scenario {
  readonly history: string[] = [];
  readonly #world: World;
  readonly #count: (name: string) => void;
  readonly #sessions: Session[] = [];
  /** When each server last had a fault, other than the bad link of one among several observers. */
  readonly #faultMs = new Map<Server, number>();
  readonly #everFailed = new Set<Server>();
  readonly #observers: ObserverChecks;
  #clientsCount = 0;
  #hadOutage = false;

  constructor(world: World, count: (name: string) => void) {
    this.#world = world;
    this.#count = count;
    this.#observers = new ObserverChecks(world, count);
  }

  async play(firstFault?: string): Promise<void> {
    const world = this.#world;
    const { random } = world;
    await this.#run(3);
    for (let at = 0; at < SESSIONS_COUNT; at++) this.#sessions.push(this.#newSession());
    await this.#run(2);
    await this.#check();
    for (let step = 0; step < EVENTS_COUNT; step++) {
      const given = Object.entries(FAULTS).find(([fault]) => step === 0 && fault === firstFault);
      const isRepair = world.serving.length === 0 || random.chance(0.35);
      const events = isRepair ? REPAIRS : { ...FAULTS, ...(world.majority.length > 0 ? CHANGES : {}) };
      const [name, event] = given ?? random.pick(Object.entries(events));
      const node = random.pick(isRepair ? world.nodes : world.nodes.filter((n) => n.process.state === 'running'));
      const backend = random.pick(world.config.backends);
      this.history.push(`${Math.round(world.time.nowMs / 1_000)} s: ${name} (${node.id}, ${backend.id})`);
      this.#count(name);
      await event({ world, node, backend, run: (seconds) => this.#run(seconds) });
      this.#sessions[0] = this.#newSession();
      // Some events overlap with the reaction to the previous one.
      const isQuiet = random.chance(0.8);
      await this.#run(isQuiet ? QUIET_SECONDS : random.integer(1, 3));
      if (isQuiet) this.#observers.check();
      if (isQuiet) await this.#check();
    }
  }

  #newSession(): Session {
    const number = ++this.#clientsCount;
    return { name: `client${number}`, clientIp: `10.0.0.${number}`, cookie: '', home: null, unmerged: new Map() };
  }

  #note(situation: (typeof SITUATIONS)[number], hasOccurred = true): void {
    if (hasOccurred) this.#count(`${this.#world.setup.observers}: ${situation}`);
  }

  async #run(seconds: number): Promise<void> {
    const world = this.#world;
    for (let second = 0; second < seconds; second++) {
      this.#hadOutage ||= world.majority.length === 0;
      world.tick();
      await world.time.advance(500);
      this.#checkEjections();
      for (const session of this.#sessions) {
        this.#releaseIfDisplaced(session);
        const { serving } = world;
        const node = serving[(second + this.#clientsCount) % serving.length];
        if (node !== undefined) this.#request(session, node, world.random.integer(0, 1));
      }
      await world.time.advance(500);
    }
  }

  #verdict({ id }: Backend, node?: ModelNode) {
    return (node?.control.machine ?? this.#world.log).state.verdicts.get(`${POOL}/${id}`);
  }

  #checkEjections(): void {
    const world = this.#world;
    const isCompared = observersOf(world).length > 1 && world.config.path !== null;
    for (const backend of world.config.backends) {
      const { server } = backend;
      if (server.state !== 'healthy' || server.cutFrom.size > (isCompared ? 1 : 0))
        this.#faultMs.set(server, Date.now());
      const row = this.#verdict(backend);
      if (server.state !== 'healthy' || server.cutFrom.size > 0) this.#everFailed.add(server);
      if (row?.verdict === 'down' && !this.#everFailed.has(server))
        throw new Error(`${backend.id} is down, although it has never failed a check`);
      if (row?.verdict === 'ejected' && row.lastEjectedMs > (this.#faultMs.get(server) ?? 0) + 5_000)
        throw new Error(`${backend.id} is ejected, although at most one node has a bad link to it`);
    }
  }

  /** False if a node has a documented reason to move the sessions of this backend. */
  #keepsSessions(backend: Backend): boolean {
    const world = this.#world;
    const { id, server } = backend;
    const isListed = ({ backends }: World['config']): boolean =>
      backends.some((each) => each.id === id && each.server === server && each.state === 'enabled');
    const isOutvoted = world.setup.observers !== 'any' && server.cutFrom.size === 1 && observersOf(world).length > 2;
    const keeps = (node: ModelNode): boolean =>
      isListed(node.config) &&
      penalty(node, backend) === null &&
      (world.majority.includes(node) || !ejectsAlone(node, backend)) &&
      (server.cutFrom.size === 0 || (isOutvoted && decisions(world, node, server).every((each) => each === 'up')));
    return server.state === 'healthy' && isListed(world.config) && world.serving.every(keeps);
  }

  /** A returning node wins only with a cookie that it set or learned, or if the cluster cannot vouch for the backend. */
  #mayLoseMerge(backend: Backend): boolean {
    const row = this.#verdict(backend);
    const hasFailed = row === undefined || row.lastDownMs > 0 || row.lastEjectedMs > 0;
    return this.#world.setup.affinity.startsWith('cookie') || this.#hadOutage || hasFailed;
  }

  #releaseIfDisplaced(session: Session): void {
    if (session.home === null) return;
    const { backend, nodes, isContested } = session.home;
    for (const node of nodes)
      if (!node.isServing || backend.server.cutFrom.has(node) || ejectsAlone(node, backend)) nodes.delete(node);
    if (nodes.size > 0 && this.#keepsSessions(backend) && !(isContested && this.#mayLoseMerge(backend))) return;
    this.#note('a session was displaced', nodes.size > 0);
    session.home = null;
  }

  #request(session: Session, node: ModelNode, thread: number) {
    const response = this.#world.request(node, node.threads[thread]!, session);
    const { home, name, unmerged } = session;
    if (!this.#world.majority.includes(node))
      for (const id of response.attempts) unmerged.set(node, (unmerged.get(node) ?? new Set<string>()).add(id));
    if (home?.nodes.has(node) !== true) return response;
    if (response.backend !== home.backend.id)
      throw new Error(`${node.id} moved ${name} from ${home.backend.id} to ${response.backend} without a reason`);
    this.#note(this.#world.majority.includes(node) ? 'a session stayed' : 'a session stayed without a quorum');
    return response;
  }

  async #check(): Promise<void> {
    const world = this.#world;
    const { majority, log } = world;
    for (const { id, appliedCount, control } of majority)
      if (appliedCount === log.entries.length && control.machine.digest() !== log.machine.digest())
        throw new Error(`${id} has another digest at index ${appliedCount}`);
    for (const session of this.#sessions) {
      this.#releaseIfDisplaced(session);
      session.isLent = false;
      const chosen = new Map(world.serving.map((node) => [node, this.#checkNode(node, session)]));
      if (!session.isLent) this.#checkAgreement(session, chosen);
    }
    for (const node of world.serving) this.#noteSituations(node);
    await world.time.advance(50);
  }

  /** Returns the backend that all threads of the node use for the session. */
  #checkNode(node: ModelNode, session: Session): Backend | undefined {
    const { mayTry, mayRespond, mustRespond } = expectation(this.#world, node);
    const responses = [0, 1, 0].map((thread) => this.#request(session, node, thread));
    session.isLent ||= responses.some(({ isLent }) => isLent);
    if (!mustRespond) return undefined;
    for (const { backend, attempts } of responses) {
      if (backend !== null && mayRespond.has(backend) && attempts.every((id) => mayTry.has(id))) continue;
      throw new Error(`${node.id} tried [${attempts.join()}] and used ${backend}; healthy: ${[...mayRespond].join()}`);
    }
    const used = new Set(responses.map(({ backend }) => backend));
    if (used.size > 1) throw new Error(`the threads of ${node.id} send ${session.name} to ${[...used].join(' and ')}`);
    return node.config.backends.find(({ id }) => used.has(id));
  }

  /** Two nodes with a quorum may differ only if one of them cannot use the choice of the other. */
  #checkAgreement(session: Session, chosen: ReadonlyMap<ModelNode, Backend | undefined>): void {
    const nodes = observersOf(this.#world);
    const canUse = (node: ModelNode, backend: Backend): boolean =>
      passes(node, backend.server) && !ejectsAlone(node, backend);
    for (const one of nodes)
      for (const other of nodes) {
        const [a, b] = [chosen.get(one), chosen.get(other)];
        if (a && b && a.id !== b.id && canUse(one, b) && canUse(other, a))
          throw new Error(`${session.name} goes to ${a.id} on ${one.id}, but to ${b.id} on ${other.id}`);
      }
    const [backend, ...others] = new Set(nodes.map((node) => chosen.get(node)));
    for (const node of this.#world.majority) session.unmerged.delete(node);
    const isContested = session.unmerged.values().some((ids) => ids.values().some((id) => id !== backend?.id));
    if (backend && isContested && this.#mayLoseMerge(backend)) return;
    // A backend that no node uses keeps its pins unless it is down, so the one that responds may be only a substitute.
    const { path, backends } = this.#world.config;
    const hidesPins = (each: Backend): boolean =>
      nodes.every((node) => !canUse(node, each)) && (path === null || nodes.some((node) => ejectsAlone(node, each)));
    if (backend && others.length === 0 && !backends.some(hidesPins) && this.#keepsSessions(backend))
      session.home = { backend, nodes: new Set(nodes), isContested };
  }

  #noteSituations(node: ModelNode): void {
    const world = this.#world;
    const { backends, path } = node.config;
    if (path === null) return;
    const observers = observersOf(world);
    this.#note('an isolated node', observers.includes(node) && isolation(world, node) === 'yes');
    const { mustRespond, mayRespond } = expectation(world, node);
    if (!mustRespond) return;
    for (const backend of backends) {
      const verdict = this.#verdict(backend, node)?.verdict;
      const isLast = mayRespond.size === 1 && mayRespond.has(backend.id);
      if (!observers.includes(node)) {
        this.#note('a backend failed without a quorum', verdict === 'up' && !passes(node, backend.server));
        this.#note('a backend recovered without a quorum', verdict === 'down' && mayRespond.has(backend.id));
        continue;
      }
      const upCount = observers.filter((observer) => passes(observer, backend.server)).length;
      this.#note('observers in equal numbers disagree', upCount * 2 === observers.length);
      this.#note('only an ejected backend is left', isLast && penalty(node, backend) === 'ejected');
      this.#note('only a held-down backend is left', isLast && penalty(node, backend) === 'held');
    }
    for (const other of world.nodes) {
      this.#note('a lone balancer with a witness', other.isWitness && other.isLinked && observers.length === 1);
      this.#note('a drained node', other.isDrained);
      this.#note('a paused node', other.process.state === 'paused');
    }
  }
}
