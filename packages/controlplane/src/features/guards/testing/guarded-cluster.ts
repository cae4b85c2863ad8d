/** A state machine and the leader's supervisor, with generated traffic instead of proxy threads. */
import { type AffectedBackend, type Config, type ResponseRow, type ResponseSlice, routeId } from '@flotilla/shared';
import { routeSpec } from '@flotilla/shared/schema';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { readConfig } from '../../configuration/state/index.ts';
import type { StepVerdict } from '../state/commands.ts';
import { POLL_MS } from '../state/limits.ts';
import { GuardSupervisor, type Report } from '../state/index.ts';
import type { GuardRow } from '../state/tables.ts';
import type { PoolComparison } from '../state/watch.ts';

/** What happens in one interval. Routes are given by their hosts, with `*` for one without. */
export interface Load {
  readonly routes?: Readonly<Record<string, readonly number[]>>;
  /** The responses of pools, by host. */
  readonly responses?: Readonly<Record<string, readonly ResponseRow[]>>;
  readonly listener?: readonly number[];
  /** The number of nodes that have this load each. */
  readonly nodesCount?: number;
  readonly affected?: readonly AffectedBackend[];
  /** By the revision of the shift. */
  readonly comparisons?: Readonly<Record<number, PoolComparison>>;
  /** Null if the node does not report. */
  readonly bindErrors?: Readonly<Record<string, string>> | null;
}

export const pool = (name: string, more: object = {}) => ({
  name,
  backends: ['b1', 'b2'].map((id, at) => ({ id, address: `10.0.0.${at + 1}:80` })),
  ...more,
});

/** A document with the pools `a`, `b` and `c`. Each route is a pair of host and pool, or given in full. */
export function sites(routes: readonly (string | object)[], more: object = {}) {
  const expand = (text: string) => ({ match: { host: text.split('=')[0] }, pool: text.split('=')[1] });
  const all = routes.map((route) => (typeof route === 'string' ? expand(route) : route));
  return {
    listeners: [{ name: 'web', port: 80, protocol: 'http', routes: all }],
    pools: ['a', 'b', 'c'].map((name) => pool(name)),
    ...more,
  };
}

export class GuardedCluster {
  readonly log: TestLog;
  /** What the leader has proposed, in order. */
  readonly verdicts: StepVerdict[] = [];
  #supervisor = new GuardSupervisor();
  /** What the nodes keep for a new leader. */
  #kept: Report[] = [];
  #unread: Report[] = [];
  #slices: (Omit<ResponseSlice, 'ageMs'> & { readonly atMs: number })[] = [];
  /** How many of them each watch has read. */
  readonly #readCounts = new Map<number, number>();
  #rounds = 0;
  readonly #configs = new Map<number, Config>();

  constructor(document: object, level?: number) {
    this.log = new TestLog(level);
    this.log.join('n1');
    this.apply(document);
  }

  get config() {
    const { state } = this.log;
    return this.#configs.getOrInsertComputed(state.meta.revision, () => readConfig(state));
  }

  /** The routes of the first listener as `host=pool`. */
  get routes(): string[] {
    return this.config.listeners[0]!.routes.map(({ match, pool: name }) => `${match.host}=${name}`);
  }

  guard(revision: number): GuardRow {
    return this.log.state.guards.get(String(revision))!;
  }

  apply(document: object, guard?: GuardRow['settings']): number {
    const result = this.log.run({ type: 'config.replace', document, ...(guard && { guard }) });
    if (!result.ok) throw new Error(JSON.stringify(result));
    return result.revision;
  }

  /** If `isRestart` is set, the nodes have lost their reports too. */
  changeLeader({ isRestart = false } = {}): void {
    this.#supervisor = new GuardSupervisor();
    if (isRestart) [this.#kept, this.#slices] = [[], []];
    this.#readCounts.clear();
    this.#unread = [...this.#kept];
  }

  run(forMs: number, load: Load | (() => Load)): void {
    const { log } = this;
    for (let leftMs = forMs; leftMs > 0; leftMs -= POLL_MS) {
      if (++this.#rounds % (1_000 / POLL_MS) === 0) log.leap(POLL_MS);
      else log.pass(POLL_MS);
      const now = typeof load === 'function' ? load() : load;
      const { routes = {}, listener, bindErrors = {}, nodesCount = 1, affected = [], comparisons = {} } = now;
      this.#supervisor.affected.set('n1', affected);
      this.#supervisor.comparisons.clear();
      for (const [key, found] of Object.entries(comparisons)) this.#supervisor.comparisons.set(Number(key), found);
      const rows = this.#byRouteKey(routes);
      const { revision } = log.state.meta;
      const report = {
        atMs: log.nowMs,
        revision,
        routes: Object.fromEntries(rows),
        listeners: listener ? { web: listener } : {},
      };
      this.#addResponses(now);
      const ofNodes = Array.from({ length: nodesCount }, () => report);
      this.#kept.push(...ofNodes);
      const reports = [...this.#unread.splice(0), ...ofNodes];
      for (const proposal of this.#supervisor.review(log.state, reports, new Map([['n1', bindErrors]]), log.nowMs)) {
        if (proposal.type === 'guard.verdict') this.verdicts.push(proposal);
        log.run(proposal);
      }
    }
  }

  #byRouteKey<T>(byHost: Readonly<Record<string, T>>): (readonly [string, T])[] {
    return this.config.listeners.flatMap(({ name, routes }) =>
      routes.flatMap((route) => {
        const value = byHost[route.match.host ?? '*'];
        return value === undefined ? [] : [[`${name}/${routeId(routeSpec(route))}`, value] as const];
      }),
    );
  }

  #addResponses({ responses = {} }: Load): void {
    const { state, nowMs } = this.log;
    for (const [route, rows] of this.#byRouteKey(responses))
      this.#slices.push({ atMs: nowMs, revision: state.meta.revision, route, pool: '', backend: '', rows: [...rows] });
    for (const step of this.#supervisor.wantedRoutes().keys()) {
      const unread = this.#slices.slice(this.#readCounts.get(step));
      this.#readCounts.set(step, this.#slices.length);
      const slices = unread.map(({ atMs, ...slice }) => ({ ...slice, ageMs: nowMs - atMs }));
      this.#supervisor.addResponses(state, step, slices, nowMs);
    }
  }
}
