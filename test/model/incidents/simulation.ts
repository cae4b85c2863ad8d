/**
 * A discrete-event simulation of a bad minute of a site. Arrivals are Poisson, and depend only on the seed, so a run with
 * an adaptive pool and one with a plain pool get the same requests.
 */
import { seededRandom } from '@flotilla/dataplane/testing';
import type { BackendEvent } from '@flotilla/shared';
import { Agenda } from '../agenda.ts';
import { SimulatedCluster } from './cluster.ts';
import type { Incident } from './incidents.ts';
import { type Job, Server } from './server.ts';
import { REQUEST_TYPES, type RequestType, type Site } from './site.ts';

const [BEGIN_MS, LASTS_MS, AFTER_MS] = [30_000, 20_000, 10_000];
const VISITORS_COUNT = 200;
const POLL_MS = 12_000;
const SOCKET_MS = 20_000;
const HANG_MS = 10_000;
const PATIENT_MS = 30_000;
const PAUSE_GAP_MAX_MS = 2_000;

/** What the requests of one class of innocent clients have got, from the beginning of the incident. */
export interface Tally {
  count: number;
  lostCount: number;
  /** The time that responses took beyond their own work. A lost request counts with its whole timeout. */
  delayMs: number;
}

export interface Result {
  /** By type of request, and by `office`, `home` and `new` for the kind of visitor. */
  readonly tallies: Record<string, Tally>;
  /** The lost requests, as a percentage of those that were sent during the incident. */
  readonly lostPercent: number;
  /** The requests that have reached a second server, and those that have left the server of their session although it was up. */
  readonly repeatedCount: number;
  readonly movedCount: number;
  /** The requests that each server has received. */
  readonly counts: readonly number[];
  readonly events: readonly BackendEvent[];
}

interface Visitor {
  readonly connection: number;
  readonly address: string;
  readonly group: string;
  cookie: string;
  /** The server that has the visitor's login. */
  slot?: number;
}

interface Demand extends Job {
  readonly path: string;
  readonly timeoutMs: number;
}

export const simulate = (site: Site, incident: Incident, seed: number): Result =>
  new Simulation(site, incident, seed).run();

class Simulation {
  readonly #agenda = new Agenda();
  readonly #site: Site;
  readonly #incident: Incident;
  readonly #seed: number;
  readonly #endMs: number;
  readonly #servers: Server[];
  readonly #cluster: SimulatedCluster;
  readonly #visitors: Visitor[];
  readonly #tallies: Record<string, Tally> = {};
  readonly #counts: number[];
  readonly #totals = { duringCount: 0, lostCount: 0, repeatedCount: 0, movedCount: 0 };

  constructor(site: Site, incident: Incident, seed: number) {
    [this.#site, this.#incident, this.#seed] = [site, incident, seed];
    this.#endMs = BEGIN_MS + (incident.lastsMs ?? LASTS_MS);
    const workers = site.servers.reduce((sum, server) => sum + server.workers / server.slowdown, 0);
    const database = site.contention === 'database' ? { workers, openCount: 0 } : null;
    const common = { isAsync: site.isAsync, takesBatches: site.contention === 'batches', database };
    this.#servers = site.servers.map((server) => new Server(this.#agenda, { ...server, ...common }));
    this.#counts = this.#servers.map(() => 0);
    this.#cluster = new SimulatedCluster(this.#agenda, site, seed);
    this.#visitors = Array.from({ length: VISITORS_COUNT }, (_, number) =>
      number < site.officeRatio * VISITORS_COUNT ? visitor(number, 'office', '10.2.0.1') : visitor(number, 'home'),
    );
  }

  run(): Result {
    const agenda = this.#agenda;
    agenda.at(BEGIN_MS, () => this.#begin());
    agenda.at(this.#endMs, () => this.#servers.forEach((server) => server.recover()));
    this.#scheduleVisits();
    const { checkedMs } = this.#site;
    if (checkedMs !== null)
      agenda.at(BEGIN_MS - checkedMs, () => this.#cluster.startChecks(this.#servers, seededRandom(this.#seed + 1)));
    agenda.runUntil(this.#endMs + AFTER_MS + PATIENT_MS + HANG_MS);
    const { lostCount, duringCount, repeatedCount, movedCount } = this.#totals;
    const [tallies, counts, events] = [this.#tallies, this.#counts, this.#cluster.events];
    return { tallies, lostPercent: (100 * lostCount) / duringCount, repeatedCount, movedCount, counts, events };
  }

  get #isDuring(): boolean {
    return this.#agenda.nowMs >= BEGIN_MS && this.#agenda.nowMs < this.#endMs;
  }

  /** How many pages all workers can serve per millisecond. */
  get #pagesPerMs(): number {
    const { servers, pageMs } = this.#site;
    return servers.reduce((sum, { workers, slowdown }) => sum + workers / slowdown, 0) / pageMs;
  }

  #begin(): void {
    const { faults, restarts, pauseMs, repeatedPauseMs, flood, batchCount = 0 } = this.#incident;
    const [victim] = this.#servers as [Server];
    const random = seededRandom(~this.#seed);
    Object.assign(victim.faults, faults);
    if (pauseMs !== undefined) victim.pause(pauseMs);
    if (restarts === true) {
      victim.restart();
      this.#cluster.noteVerdict('up');
    }
    if (this.#incident.isDown === true && this.#servers.length > 1) {
      this.#cluster.noteVerdict('down');
      this.#agenda.at(this.#endMs, () => this.#cluster.noteVerdict('up'));
    }
    if (repeatedPauseMs !== undefined)
      for (const server of this.#servers)
        for (let atMs = BEGIN_MS; atMs < this.#endMs; atMs += repeatedPauseMs + random() * PAUSE_GAP_MAX_MS)
          this.#agenda.at(atMs, () => server.pause(repeatedPauseMs));
    for (let id = 0; id < batchCount; id++)
      this.#visit(visitor(id, 'batch', '10.3.0.1'), { ...this.#demand('page', id, random), timeoutMs: PATIENT_MS });
    if (this.#incident.hasHeavyCustomer === true && this.#site.isAsync) this.#askForMuch(random, 0);
    if (flood === 'client' || flood === 'path') this.#keepConnections(flood);
    else if (flood !== undefined) this.#crawl(flood === 'spread', random, 0);
  }

  #scheduleVisits(): void {
    const { mix, load } = this.#site;
    const incident = this.#incident;
    const random = seededRandom(this.#seed);
    const weights = Object.entries(mix) as [RequestType, number][];
    const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
    const meanRatio = weights.reduce((sum, [type, weight]) => sum + weight * REQUEST_TYPES[type].workRatio, 0) / total;
    const arrive = (id: number): void => {
      const currentLoad = (this.#isDuring && incident.load) || load;
      let rest = random() * total;
      const [type] = weights.find(([, weight]) => (rest -= weight) < 0) as [RequestType, number];
      const isNew = random() > load / currentLoad && incident.areVisitorsNew === true;
      const known = this.#visitors[Math.floor(random() * VISITORS_COUNT)] as Visitor;
      const demand = this.#demand(type, id, random);
      const isPopular = isNew && incident.hasPopularPage === true && REQUEST_TYPES[type].workRatio === 1;
      const client = isNew ? visitor(VISITORS_COUNT + id, 'new') : known;
      this.#visit(client, isPopular ? { ...demand, type: 'page', path: '/sale' } : demand);
      const pauseMs = (-Math.log(1 - random()) * meanRatio) / (this.#pagesPerMs * currentLoad);
      if (this.#agenda.nowMs < this.#endMs + AFTER_MS) this.#agenda.after(pauseMs, () => arrive(id + 1));
    };
    this.#agenda.after(1, () => arrive(0));
  }

  #demand(type: RequestType, id: number, random: () => number): Demand {
    const { pageMs, spread, timeoutMs, assetsBypass } = this.#site;
    const { addedMs = 0, isGradual, reports } = this.#isDuring ? this.#incident : {};
    const [exponential, angle] = [-Math.log(1 - random()), 2 * Math.PI * random()];
    const normal = Math.sqrt(2 * exponential) * Math.cos(angle);
    const chance = spread === null ? exponential : Math.exp(spread * normal - spread ** 2 / 2);
    const isFile = type === 'asset' || type === 'missing';
    const progress = isGradual === true ? (2 * (this.#agenda.nowMs - BEGIN_MS)) / (this.#endMs - BEGIN_MS) : 1;
    const demand = {
      type,
      path: REQUEST_TYPES[type].path(id),
      workMs: pageMs * REQUEST_TYPES[type].workRatio * chance + (isFile ? 0 : addedMs * Math.min(1, progress)),
      needsWorker: type !== 'poll' && type !== 'socket' && !(isFile && assetsBypass),
      status: type === 'missing' ? 404 : type === 'socket' ? 101 : 200,
      timeoutMs: type === 'export' ? PATIENT_MS : timeoutMs,
    };
    if (type === 'poll')
      return { ...demand, workMs: POLL_MS, timeoutMs: id % 3 === 0 ? POLL_MS * random() : POLL_MS + timeoutMs };
    if (type !== 'report' || reports === undefined) return demand;
    if (reports === 'fail') return { ...demand, status: 500 };
    return { ...demand, workMs: HANG_MS, timeoutMs: reports === 'slow' ? PATIENT_MS : timeoutMs };
  }

  /** Sends the request of an innocent client, and counts it unless no balancer could have served it. */
  #visit(client: Visitor, demand: Demand): void {
    const { type, workMs, timeoutMs, status } = demand;
    const sentMs = this.#agenda.nowMs;
    const isHopeless = status === 500 || (workMs >= timeoutMs && (type === 'poll' || workMs === HANG_MS));
    if (isHopeless || sentMs < BEGIN_MS - this.#site.timeoutMs) return this.#request(client, demand, () => {});
    if (this.#isDuring) this.#totals.duringCount++;
    // Losing the request of a patient client must not count as better than serving it late.
    const lossMs = Math.max(this.#site.timeoutMs, timeoutMs - workMs);
    this.#request(client, demand, (isServed) => {
      if (!isServed) this.#totals.lostCount++;
      for (const name of [type, client.group]) {
        const tally = (this.#tallies[name] ??= { count: 0, lostCount: 0, delayMs: 0 });
        tally.count++;
        tally.lostCount += Number(!isServed);
        tally.delayMs += isServed ? Math.max(0, this.#agenda.nowMs - sentMs - workMs) : lossMs;
      }
    });
  }

  #askForMuch(random: () => number, id: number): void {
    const demand = this.#demand('page', id, random);
    const workMs = 12 * this.#site.pageMs * (0.5 + random());
    this.#visit(visitor(id, 'customer', '10.3.0.1'), { ...demand, workMs, timeoutMs: PATIENT_MS });
    if (this.#isDuring)
      this.#agenda.after(1 / (this.#pagesPerMs * this.#site.load), () => this.#askForMuch(random, id + 1));
  }

  #floodDemand(path: string, workMs: number, timeoutMs: number): Demand {
    return { type: 'page', path, workMs, needsWorker: true, status: 200, timeoutMs };
  }

  /** Keeps more requests open than the pool can serve in three seconds. */
  #keepConnections(flood: 'client' | 'path'): void {
    const count = Math.ceil(this.#pagesPerMs * 3_750);
    const demand = this.#floodDemand(flood === 'client' ? '/items/1' : '/search', this.#site.pageMs, HANG_MS);
    const repeat = (connection: number): void => {
      const client = visitor(connection, 'flood', flood === 'client' ? '10.9.9.9' : undefined);
      if (this.#isDuring) this.#request(client, demand, () => repeat(connection));
    };
    for (let connection = 0; connection < count; connection++)
      this.#agenda.after(connection * Math.min(1, 300 / count), () => repeat(connection));
  }

  /** Asks for a third more than the workers can do, each time from another address. */
  #crawl(isExpensive: boolean, random: () => number, id: number): void {
    const workRatio = isExpensive ? 5 : 1;
    const path = isExpensive ? `/${['blame', 'commit', 'diff'][id % 3]}/${id}/history` : `/items/${id}`;
    const demand = this.#floodDemand(path, workRatio * this.#site.pageMs, PATIENT_MS);
    this.#request(visitor(1_000 + Math.floor(random() * 3_000), 'flood'), demand, () => {});
    const pauseMs = (-Math.log(1 - random()) * workRatio) / (this.#pagesPerMs * 1.33);
    if (this.#isDuring) this.#agenda.after(pauseMs, () => this.#crawl(isExpensive, random, id + 1));
  }

  #request(client: Visitor, demand: Demand, done: (isServed: boolean) => void): void {
    const { type, path, timeoutMs } = demand;
    const hasSession = client.cookie !== '';
    let [sentCount, lastSlot, isOver] = [0, 0, false];
    const finish = (isServed: boolean): void => {
      if (!isOver) this.#agenda.after(0, () => done(isServed));
      isOver = true;
    };
    const request = {
      clientIp: client.address,
      host: 'shop.example',
      method: REQUEST_TYPES[type].method,
      path,
      cookie: client.cookie,
      openMs: type === 'socket' ? SOCKET_MS : 0,
      send: (slot: number, respond: (status: number) => void) => {
        this.#counts[(lastSlot = slot)]!++;
        if (++sentCount > 1) this.#totals.repeatedCount++;
        const mustMove = this.#incident.isDown === true && client.slot === 0;
        if (hasSession && slot !== client.slot && !mustMove) this.#totals.movedCount++;
        this.#servers[slot]?.serve(demand, respond);
      },
      done(status: number) {
        if (client.cookie === '' && !isOver) [client.cookie, client.slot] = [request.cookie, lastSlot];
        finish(status === demand.status);
      },
    };
    const leave = this.#cluster.request(client.connection, request);
    this.#agenda.after(timeoutMs, () => {
      const wasOver = isOver;
      finish(false);
      if (!wasOver) leave();
    });
  }
}

function visitor(connection: number, group: string, address = `10.1.${connection >> 8}.${connection & 255}`): Visitor {
  return { connection, address, group, cookie: '' };
}
