/**
 * A discrete-event simulation of a bad minute in an adaptive pool, with the real policy of the proxy threads and of the
 * control thread. Arrivals are Poisson, and service times exponential. No backend is ever marked down.
 */
import { PoolPressure, Watcher, WATCHER_TICK_MS } from '@flotilla/controlplane/testing';
import { adaptiveSpec, backendSpec, ModelThread, poolSpec, seededRandom } from '@flotilla/dataplane/testing';
import {
  allocateConditions,
  allocateQuotas,
  openQuotas,
  type BackendEvent,
  ConditionTable,
  type PoolSpec,
  sharedClockMs,
} from '@flotilla/shared';
import { Agenda } from '../agenda.ts';
import { type Incident, type Setup, USUAL_SETUP } from './incidents.ts';
import { Server } from './server.ts';

const THREAD_TICK_MS = 20;
const CHECK_INTERVAL_MS = 5_000;
const CHECK_TIMEOUT_MS = 60_000;
const PAUSE_GAP_MAX_MS = 2_000;
const CLIENTS_COUNT = 200;
/** The phases around the incident last this many service times, but at least as long as with 200 ms. */
const PHASES = { before: 50, after: 60 };

export interface Result {
  /** The lost requests, as a percentage of those that were sent during the incident. */
  lostPercent: number;
  /** For how long after the incident 5 of 20 consecutive requests were lost, or waited longer than two service times. */
  recoveryMs: number;
  /** The requests that each backend has received. */
  readonly counts: readonly number[];
  readonly events: BackendEvent['event'][];
  checksCount: number;
  repeatedUnsafeCount: number;
}

interface Demand {
  readonly client: number;
  readonly path: string;
  readonly workMs: number;
  readonly isSafe: boolean;
  readonly timeoutMs: number;
  readonly fails?: boolean;
}

export function simulate(incident: Incident, options: Partial<Setup> = {}): Result {
  return new Simulation(incident, { ...USUAL_SETUP, ...options, ...incident.setup }).run();
}

class Simulation {
  readonly #agenda = new Agenda();
  readonly #incident: Incident;
  readonly #setup: Setup;
  readonly #servers: Server[];
  readonly #threads: ModelThread[][];
  readonly #result: Result;
  /** The requests that were sent after the incident. */
  readonly #aftermath: { readonly atMs: number; readonly waitedMs: number }[] = [];
  readonly #beginMs: number;
  readonly #endMs: number;
  readonly #unitMs: number;

  constructor(incident: Incident, setup: Setup) {
    this.#incident = incident;
    this.#setup = setup;
    this.#unitMs = Math.max(setup.serviceMs, USUAL_SETUP.serviceMs);
    this.#beginMs = PHASES.before * this.#unitMs;
    this.#endMs = this.#beginMs + setup.duringUnits * this.#unitMs;
    this.#servers = Array.from({ length: setup.backends }, () => new Server(this.#agenda, setup.workers));
    const counts = this.#servers.map(() => 0);
    this.#result = { lostPercent: 0, recoveryMs: 0, counts, events: [], checksCount: 0, repeatedUnsafeCount: 0 };
    const backends = this.#servers.map((_, slot) => backendSpec(`b${slot}`, { slot }));
    const pool = poolSpec('app', { ...adaptiveSpec(), backends, ...setup.pool });
    this.#threads = Array.from({ length: setup.nodes }, (_, node) => this.#startNode(pool, node));
  }

  run(): Result {
    const [victim] = this.#servers as [Server];
    const agenda = this.#agenda;
    agenda.at(this.#beginMs, () => this.#incident.begin?.(victim, this.#servers, this.#setup));
    agenda.at(this.#endMs, () => this.#servers.forEach((server) => server.recover()));
    const counts = this.#scheduleArrivals();
    this.#scheduleFlood();
    this.#schedulePauses();
    agenda.runUntil(this.#endMs + PHASES.after * this.#unitMs + this.#timeoutMs * 2);
    this.#result.lostPercent = (100 * counts.lost) / counts.during;
    this.#result.recoveryMs = this.#recoveryMs();
    return this.#result;
  }

  #recoveryMs(): number {
    const requests = this.#aftermath.toSorted((a, b) => a.atMs - b.atMs);
    const isAbnormal = ({ waitedMs }: { waitedMs: number }): boolean => waitedMs > 2 * this.#unitMs;
    const last = requests.findLast(
      (request, at) =>
        isAbnormal(request) && requests.slice(Math.max(0, at - 19), at + 1).filter(isAbnormal).length >= 5,
    );
    return (last?.atMs ?? this.#endMs) - this.#endMs;
  }

  get #timeoutMs(): number {
    return this.#setup.timeoutUnits * this.#unitMs;
  }

  get #capacityPerMs(): number {
    const { backends, workers, serviceMs } = this.#setup;
    return (backends * (workers < Infinity ? workers : USUAL_SETUP.workers)) / serviceMs;
  }

  #startNode(pool: PoolSpec, node: number): ModelThread[] {
    const agenda = this.#agenda;
    const random = seededRandom(this.#setup.seed * 100 + node);
    const table = new ConditionTable(allocateConditions(pool.backends.length));
    const inFlight = new Int32Array(pool.backends.length);
    const pressure = new PoolPressure();
    const backends = pool.backends.map((backend) => ({ ...backend, pool: pool.name, pressure }));
    const check = (slot: number, done: () => void): void => this.#servers[slot]?.check(this.#setup.checksBypass, done);
    const watcher = new Watcher({
      table,
      inFlight,
      nowMs: () => sharedClockMs(agenda.nowMs),
      onOverload() {},
      check: ({ slot }, done) => {
        let isOver = false;
        const end = (how: 'responded' | 'timeout'): void => {
          if (!isOver) done(how);
          isOver = true;
        };
        this.#result.checksCount++;
        check(slot, () => end('responded'));
        agenda.after(CHECK_TIMEOUT_MS, () => end('timeout'));
        return () => (isOver = true);
      },
    });
    agenda.every(WATCHER_TICK_MS, () => watcher.tick());
    for (const backend of backends)
      agenda.every(CHECK_INTERVAL_MS, () => {
        const sentMs = agenda.nowMs;
        check(backend.slot, () => watcher.noteScheduledCheck(backend, agenda.nowMs - sentMs));
      });
    const report = (event: BackendEvent): void => {
      const backend = backends.find(({ id }) => id === event.backend);
      if (event.event !== 'strained') this.#result.events.push(event.event);
      else if (backend !== undefined) agenda.after(1, () => watcher.watch(backend));
    };
    const quotas = openQuotas(allocateQuotas());
    const onRelease = (): void => threads.forEach((thread) => thread.serve());
    const threads: ModelThread[] = Array.from({ length: this.#setup.threads }, () => {
      const thread = new ModelThread({
        pool,
        inFlight,
        table,
        quotas,
        onRelease,
        nowMs: () => agenda.nowMs,
        random,
        report,
      });
      agenda.after(random() * THREAD_TICK_MS, () => agenda.every(THREAD_TICK_MS, () => thread.tick()));
      return thread;
    });
    return threads;
  }

  #scheduleArrivals(): { lost: number; during: number } {
    const { seed, load, serviceMs } = this.#setup;
    const incident = this.#incident;
    const random = seededRandom(seed);
    const counts = { lost: 0, during: 0 };
    const arrive = (id: number): void => {
      const atMs = this.#agenda.nowMs;
      const isDuring = atMs >= this.#beginMs && atMs < this.#endMs;
      const [client, kind, isSafe] = [Math.floor(random() * CLIENTS_COUNT), random(), random() >= 0.2];
      const section = kind < 0.1 ? 'reports' : kind < 0.7 ? 'items' : 'cart';
      const reports =
        (isDuring || incident.areReportsUsual === true) && section === 'reports' ? incident.reports : undefined;
      const usualMs = (isDuring ? (incident.addedUnits ?? 0) * serviceMs : 0) - Math.log(1 - random()) * serviceMs;
      const workMs = reports === 'hang' || reports === 'poll' ? (incident.reportUnits ?? 50) * this.#unitMs : usualMs;
      const isLeft = reports === 'poll' && incident.arePollsLeft === true && id % 2 === 0;
      const isPatient = reports === 'poll' || (reports === 'hang' && incident.areSomePatient === true && id % 20 === 0);
      const timeoutMs = isLeft ? workMs / 2 : this.#timeoutMs + (isPatient ? workMs : 0);
      const name = this.#setup.hasSlugs ? `${id}`.replace(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit))) : id;
      const isCounted = atMs >= this.#beginMs - this.#timeoutMs && reports !== 'hang' && reports !== 'fail' && !isLeft;
      if (isCounted && isDuring) counts.during++;
      const demand = { client, path: `/${section}/${name}`, workMs, isSafe, timeoutMs, fails: reports === 'fail' };
      this.#request(demand, (isServed) => {
        if (isCounted && !isServed) counts.lost++;
        if (atMs >= this.#endMs)
          this.#aftermath.push({ atMs, waitedMs: isServed ? this.#agenda.nowMs - atMs - workMs : Infinity });
      });
      const pauseMs = -Math.log(1 - random()) / (this.#capacityPerMs * ((isDuring && incident.load) || load));
      if (atMs < this.#endMs + PHASES.after * this.#unitMs) this.#agenda.after(pauseMs, () => arrive(id + 1));
    };
    this.#agenda.after(1, () => arrive(0));
    return counts;
  }

  #schedulePauses(): void {
    const { pauseMs } = this.#incident;
    if (pauseMs === undefined) return;
    const random = seededRandom(~this.#setup.seed);
    for (const server of this.#servers)
      for (let atMs = this.#beginMs; atMs < this.#endMs; atMs += pauseMs + random() * PAUSE_GAP_MAX_MS)
        this.#agenda.at(atMs, () => server.pause(pauseMs));
  }

  /** A flood keeps more requests open than the pool can serve within the timeout of the other clients. */
  #scheduleFlood(): void {
    const { flood } = this.#incident;
    const count = flood === undefined ? 0 : Math.ceil(this.#capacityPerMs * this.#timeoutMs * 1.25);
    const repeat = (connection: number): void => {
      const source = flood === 'client' ? { client: -1, path: '/items/1' } : { client: connection, path: '/search' };
      const demand = { ...source, workMs: this.#setup.serviceMs, isSafe: true, timeoutMs: this.#timeoutMs * 3.3 };
      if (this.#agenda.nowMs < this.#endMs) this.#request(demand, () => repeat(connection), connection);
    };
    for (let connection = 0; connection < count; connection++)
      this.#agenda.at(this.#beginMs + connection * Math.min(1, 300 / count), () => repeat(connection));
  }

  #request(demand: Demand, done: (isServed: boolean) => void, connection = demand.client): void {
    const { client, path, isSafe, workMs, timeoutMs, fails = false } = demand;
    const { nodes, threads } = this.#setup;
    const thread = this.#threads[connection % nodes]?.[Math.floor(connection / nodes) % threads] as ModelThread;
    const counts = this.#result.counts as number[];
    let [sentCount, isOver] = [0, false];
    const finish = (isServed: boolean): void => {
      if (!isOver) this.#agenda.after(0, () => done(isServed));
      isOver = true;
    };
    const leave = thread.request({
      clientIp: `10.0.0.${client}`,
      host: 'shop.example',
      path,
      isSafe,
      send: (slot, respond) => {
        counts[slot] = (counts[slot] as number) + 1;
        if (++sentCount > 1 && !isSafe) this.#result.repeatedUnsafeCount++;
        this.#servers[slot]?.serve(workMs, (status) => respond(fails ? 500 : status));
      },
      done: (status) => finish(status === 200),
    });
    this.#agenda.after(timeoutMs, () => {
      if (!isOver) leave();
      finish(false);
    });
  }
}
