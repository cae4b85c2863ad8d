/** Deploys a generated site in virtual time, with the steps and waits of `flotilla deploy`, but without its probes. */
import { hasEnough, type LastOld, type Regression } from '../releases/index.ts';
import {
  classOfStatus,
  groupOf,
  HANG_MS,
  isScriptPath,
  type ResponseResult,
  ResponseTable,
} from '../responses/index.ts';
import { type GeneratedSite, type SiteRequest, type SiteServer } from './generated-site.ts';
import { type Load, SampledPool, TICK_MS } from './sampled-pool.ts';

const WATCH_MS = 15_000;
const COMMAND_MS = 3_000;
const DRAIN_MS = { plain: 500, oldPages: 5_000, sticky: 30_000 };

interface Pending {
  readonly atMs: number;
  readonly backend: string;
  readonly request: Pick<Parameters<ResponseTable['add']>[0], 'client' | 'group'>;
  readonly result: ResponseResult;
  readonly isSequel: boolean;
}

export class VirtualRollout {
  readonly #site: GeneratedSite;
  readonly #pool: SampledPool;
  readonly #states = new Map<SiteServer, 'draining' | 'maintenance'>();
  #pending: Pending[] = [];
  #siteMs = 0;
  /** How much longer the steps have waited than they would have without any doubt. */
  delayMs = 0;

  constructor(site: GeneratedSite, historyMs: number) {
    this.#site = site;
    this.#pool = new SampledPool({ old: new Map(site.servers.map(({ id }) => [id, Infinity])) }, this.#play(historyMs));
  }

  /** Returns the findings that have stopped the deployment. */
  run(): Regression[] {
    const { servers, hasAffinity } = this.#site;
    const { traffic } = this.#pool;
    for (const [at, server] of servers.entries()) {
      const leftCount = servers.length - 1 - at;
      this.#states.set(server, 'draining');
      this.#wait(hasAffinity ? DRAIN_MS.sticky : leftCount === 0 ? DRAIN_MS.oldPages : DRAIN_MS.plain);
      this.#states.set(server, 'maintenance');
      [traffic.movedMs, traffic.hasOldFiles] = [this.#pool.nowMs, leftCount > 0];
      const before = leftCount === 0 ? this.#lastChance() : this.#certain();
      if (before.length > 0) return before;
      traffic.exclude(server.id);
      this.#pool.tick(this.#play(COMMAND_MS), COMMAND_MS);
      server.installedMs = this.#siteMs;
      this.#states.delete(server);
      traffic.renew(server.id, this.#pool.nowMs);
      const after = this.#watch([server.id], leftCount === 1 ? 'in-service' : null);
      if (after.length > 0) return after;
    }
    return [];
  }

  #certain(): Regression[] {
    return this.#pool.findings({ newShare: this.#newShare }).filter(({ strength }) => strength === 'certain');
  }

  #lastChance(): Regression[] {
    const { traffic } = this.#pool;
    const isDoubted = this.#pool
      .findings({ lastOld: 'out', newShare: this.#newShare })
      .some(({ waitMs }) => waitMs > 0);
    const ids = [...traffic.renewed.keys()].filter((id) => isDoubted || !hasEnough(traffic, id, 'out'));
    const certain = this.#certain();
    return certain.length > 0 || ids.length === 0 ? certain : this.#watch(ids, 'out');
  }

  #watch(ids: readonly string[], lastOld: LastOld): Regression[] {
    const [first] = this.#pool.traffic.renewed.values();
    const [startMs, untilMs] = [this.#pool.nowMs, lastOld === 'in-service' ? (first?.sinceMs ?? 0) + WATCH_MS : 0];
    const found = this.#pool.watch(ids, () => this.#play(TICK_MS), { lastOld, untilMs, newShare: this.#newShare });
    this.delayMs += Math.max(0, this.#pool.nowMs - Math.max(untilMs, startMs + (lastOld === 'out' ? 10_000 : 5_000)));
    return found;
  }

  get #newShare(): number | undefined {
    const serving = this.#site.servers.filter((server) => !this.#states.has(server));
    const renewed = serving.filter(({ installedMs }) => installedMs !== null);
    return this.#site.hasAffinity ? renewed.length / serving.length : undefined;
  }

  #wait(forMs: number): void {
    for (let leftMs = forMs; leftMs > 0; leftMs -= TICK_MS) this.#pool.tick(this.#play(TICK_MS));
  }

  /** Lets the visitors use the site for some time, and returns what the nodes count. */
  #play(forMs: number): Load {
    for (const endMs = this.#siteMs + forMs; this.#siteMs < endMs; ) {
      this.#siteMs += TICK_MS;
      for (const request of this.#site.requests(this.#siteMs, TICK_MS)) this.#send(request);
    }
    const { due = [], later = [] } = Object.groupBy(this.#pending, ({ atMs }) =>
      atMs <= this.#siteMs ? 'due' : 'later',
    );
    this.#pending = later;
    const tables = new Map<string, ResponseTable>();
    for (const { backend, request, result, isSequel } of due) {
      const common = { route: '', pool: '', outcome: null, hiddenBy: null, weight: 1 };
      tables
        .getOrInsertComputed(backend, () => new ResponseTable())
        .add({ ...common, ...request, backend, result, isSequel });
    }
    return Object.fromEntries(Array.from(tables, ([backend, table]) => [backend, { rows: table.rows() }]));
  }

  #send(sent: SiteRequest): void {
    const site = this.#site;
    const { visitor, method, path } = sent;
    const server = this.#choose(sent);
    const request = {
      client: String(visitor.client),
      group: groupOf({ method, path, hasLogin: visitor.session !== null }),
    };
    const count = ({ id }: SiteServer, result: ResponseResult, afterMs = 0, isSequel = false): void =>
      void this.#pending.push({ atMs: this.#siteMs + afterMs, backend: id, request, result, isSequel });
    const respond = (from: SiteServer) => site.respond(from, path, visitor.session, this.#siteMs);
    const response = respond(server);
    const { status, delayMs = 0 } = response;
    const other = site.servers.find(
      (each) =>
        (each.installedMs === null) !== (server.installedMs === null) && this.#states.get(each) !== 'maintenance',
    );
    if (status === 404 && isScriptPath(path) && other !== undefined && respond(other).status === 200) {
      count(other, 'success');
      return count(server, 'borrowed');
    }
    if (delayMs >= HANG_MS) count(server, 'hang', HANG_MS);
    count(server, classOfStatus(status), delayMs, delayMs >= HANG_MS);
    for (const next of site.receive(sent, response, this.#siteMs)) this.#send(next);
  }

  #choose({ visitor }: SiteRequest): SiteServer {
    const { servers, hasAffinity } = this.#site;
    const pinned = servers.find((server) => server.id === visitor.pin && this.#states.get(server) !== 'maintenance');
    const serving = servers.filter((server) => !this.#states.has(server));
    const server = pinned ?? (serving[Math.floor(this.#site.random() * serving.length)] as SiteServer);
    if (hasAffinity) visitor.pin = server.id;
    return server;
  }
}
