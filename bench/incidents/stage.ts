/** Stages one incident for several contestants at once. Each has its own backends, and all get the same requests. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Arrival, arrivalsOf, CLIENTS_COUNT } from './arrivals.ts';
import { type Backend, LOGIN_PATH } from './backend.ts';
import { type IncidentName, incidentOf } from './catalog.ts';
import { type Client, Http1Client, Http2Client, untilReady } from './clients.ts';
import { hasSession, mix, officeAddressOf } from './mixed-site.ts';
import { RealBackend } from './real-backend.ts';
import { type Outcome, type Score, scoreOf } from './scores.ts';
import { SimulatedBackend } from './simulated-backend.ts';
import { capacityPerSecond, type Variant } from './variants.ts';

const CRAWLER_ADDRESS = '127.0.9.9';
/** The crawler keeps enough requests open to make others wait this many times as long as they are willing to. */
const CRAWLER_FACTOR = 1.25;
const CRAWLER_TIMEOUT_FACTOR = 10 / 3;
const CRAWLER_PAUSE_MS = 1_000;
/** The part of the clients' timeout by which a request may be sent late. */
const LAG_RATIO_MAX = 0.25;
/** The part of the service time by which workers may oversleep on average, unless timers are too coarse for that. */
const OVERSLEPT_RATIO_MAX = 0.03;
const TIMER_ERROR_MS = 2;

export interface Entry {
  readonly contestant: string;
  /** One for each node of the contestant. */
  readonly ports: readonly number[];
  readonly backendPorts: readonly number[];
}

export interface Plan {
  readonly preset: string;
  readonly incident: IncidentName;
  readonly variant: Variant;
  readonly entries: readonly Entry[];
}

export interface Measurement extends Plan {
  readonly scores: Readonly<Record<string, Score>>;
  /** The longest time by which a request was sent late. */
  readonly lagMs: number;
  /** The mean time by which the workers overslept. */
  readonly oversleptMs: number;
  /** False if the load generator or the backends were short of CPU time. */
  readonly isValid: boolean;
}

interface Side extends Entry {
  readonly backends: readonly Backend[];
  readonly clients: readonly Client[];
  readonly outcomes: Promise<Outcome>[];
}

export class Stage {
  readonly #plan: Plan;
  readonly #sides: readonly Side[];
  readonly #clients: Client[] = [];

  constructor(plan: Plan, folder: string) {
    this.#plan = plan;
    const { variant } = plan;
    const workers = incidentOf(plan.incident).hasUnlimitedWorkers ? Infinity : variant.workers;
    const backendAt = (port: number): Backend =>
      variant.server === 'simulated'
        ? new SimulatedBackend(port, { ...variant, workers })
        : new RealBackend(port, variant, folder);
    const visitor = (entry: Entry, at: number): Client => {
      const office = variant.site === 'mixed' ? officeAddressOf(at) : undefined;
      return this.#client(office ?? `127.1.${at}.1`, entry, at, this.#hasSession(at));
    };
    this.#sides = plan.entries.map((entry) => ({
      ...entry,
      backends: entry.backendPorts.map(backendAt),
      clients: Array.from({ length: CLIENTS_COUNT }, (_, at) => visitor(entry, at)),
      outcomes: [],
    }));
  }

  async startBackends(): Promise<void> {
    await Promise.all(this.#sides.flatMap(({ backends }) => backends.map((backend) => backend.start())));
  }

  /**
   * Opens the connection of each client, so that the measurement does not begin with a burst of handshakes. The logins
   * follow each other directly, so that every balancer spreads the sessions evenly.
   */
  async warmUp(): Promise<void> {
    const warmUp = async ({ clients, contestant }: Side): Promise<void> => {
      for (const [at, client] of clients.entries()) if (!this.#hasSession(at)) await untilReady(client, contestant);
      for (const [at, client] of clients.entries())
        if (this.#hasSession(at)) await untilReady(client, contestant, LOGIN_PATH);
    };
    await Promise.all(this.#sides.map(warmUp));
  }

  async run(): Promise<Measurement> {
    const { incident, variant } = this.#plan;
    const uniform = arrivalsOf(incidentOf(incident), variant);
    const arrivals = variant.site === 'mixed' ? mix(uniform, variant) : uniform;
    const [lagMs] = await Promise.all([this.#send(arrivals), Promise.all(this.#sides.map((side) => this.#harm(side)))]);
    const outcomes = await Promise.all(this.#sides.map((side) => Promise.all(side.outcomes)));
    const journals = this.#sides.map(({ backends }) => backends.map((backend) => backend.journal()));
    const scores = this.#sides.map(({ contestant }, at): [string, Score] => [
      contestant,
      scoreOf(outcomes[at] ?? [], journals[at] ?? [], variant),
    ]);
    const delaysMs = journals.flat().flatMap((journal) => journal.oversleptMs);
    const oversleptMs = delaysMs.reduce((sum, ms) => sum + ms, 0) / delaysMs.length;
    const isValid =
      lagMs <= variant.timeoutMs * LAG_RATIO_MAX &&
      oversleptMs <= Math.max(variant.serviceMs * OVERSLEPT_RATIO_MAX, TIMER_ERROR_MS);
    return { ...this.#plan, scores: Object.fromEntries(scores), lagMs, oversleptMs, isValid };
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.#sides.flatMap(({ backends }) => backends.map((backend) => backend.kill())));
  }

  #hasSession(client: number): boolean {
    return this.#plan.variant.site === 'mixed' && hasSession(client);
  }

  #client(address: string, { ports }: Entry, index: number, keepsCookies = false): Client {
    const port = ports[index % ports.length] as number;
    const isHttp2 = this.#plan.variant.protocol === 'h2c';
    const client = isHttp2 ? new Http2Client(address, port) : new Http1Client(address, port, keepsCookies);
    this.#clients.push(client);
    return client;
  }

  /** Sends each request at its time, and returns the longest delay. */
  async #send(arrivals: readonly Arrival[]): Promise<number> {
    const startMs = performance.now();
    let lagMs = 0;
    for (const arrival of arrivals) {
      const earlyMs = startMs + arrival.atMs - performance.now();
      if (earlyMs > 1) await sleep(earlyMs);
      const sentMs = performance.now();
      lagMs = Math.max(lagMs, sentMs - startMs - arrival.atMs);
      const outcomeOf = (isOk: boolean): Outcome => ({
        ...arrival,
        isOk,
        waitedMs: performance.now() - sentMs - arrival.workMs,
      });
      for (const side of this.#sides) side.outcomes.push(this.#visit(side, arrival).then(outcomeOf));
    }
    return lagMs;
  }

  async #visit(side: Side, arrival: Arrival): Promise<boolean> {
    const { client: index, assets = [], timeoutMs } = arrival;
    const visitor = side.clients[index];
    if (visitor === undefined) {
      const crawler = this.#client(`127.3.${index >> 8}.${index & 255}`, side, index);
      return crawler.send(arrival).finally(() => crawler.close());
    }
    if (!(await visitor.send(arrival))) return false;
    const loaded = await Promise.all(assets.map((path) => visitor.send({ method: 'GET', path, workMs: 0, timeoutMs })));
    return loaded.every(Boolean);
  }

  async #harm(side: Side): Promise<void> {
    const { variant } = this.#plan;
    const { begin, end, hasCrawler } = incidentOf(this.#plan.incident);
    const victim = side.backends[0] as Backend;
    await sleep(variant.beforeSeconds * 1_000);
    await Promise.all([
      begin?.(victim, side.backends, variant),
      hasCrawler && this.#crawl(side),
      sleep(variant.seconds * 1_000).then(() => end?.(victim, side.backends, variant)),
    ]);
  }

  /** Requests one page after another on many connections from one address. These requests do not count. */
  async #crawl(side: Side): Promise<void> {
    const { variant } = this.#plan;
    const endMs = performance.now() + variant.seconds * 1_000;
    const timeoutMs = variant.timeoutMs * CRAWLER_TIMEOUT_FACTOR;
    const request = { method: 'GET', workMs: variant.serviceMs, timeoutMs } as const;
    const connectionsCount = Math.ceil((capacityPerSecond(variant) * variant.timeoutMs * CRAWLER_FACTOR) / 1_000);
    const browse = async (index: number): Promise<void> => {
      const client = this.#client(CRAWLER_ADDRESS, side, index);
      await sleep(index);
      for (let page = 0; performance.now() < endMs; page++)
        if (!(await client.send({ ...request, path: `/items/${index}00${page}` }))) await sleep(CRAWLER_PAUSE_MS);
    };
    await Promise.all(Array.from({ length: connectionsCount }, (_, index) => browse(index)));
  }
}
