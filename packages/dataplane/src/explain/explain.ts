/**
 * Explains how a request would be routed. Runs the same code as the proxy threads on one snapshot, but without load,
 * local failure state or randomness.
 *
 * The function is pure, so every node gives the same result for the same snapshot and request. If the choice depends on
 * local state (round-robin, load, random), the result lists traffic shares instead of one backend.
 */
import {
  type BackendCandidate,
  exclusionReason,
  type ExplainRequest,
  type FilterConfig,
  filterName,
  type ListenerSpec,
  type PoolExplanation,
  type PoolSpec,
  reportedVerdict,
  type RouteExplanation,
  routeSplit,
  type RoutingSnapshot,
  sharesLoad,
} from '@flotilla/shared';
import { explainAction } from '@flotilla/shared/schema';
import { Affinity } from '../affinity/affinity.ts';
import { ERROR } from '../message/errors.ts';
import type { BackendPool } from '../routing/backend-pool.ts';
import { buildTable, type LiveTable } from '../routing/build-table.ts';
import { hashKey } from '../routing/hash-key.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { PickContext, RouteTable } from '../routing/table.ts';
import { decideRoute, readsRequests, routeQuery } from './decide.ts';

/** Compiling thousands of routes blocks the thread, and the dashboard explains a URL again after each key press. */
const lastTables = new WeakMap<RoutingSnapshot, LiveTable>();

function tableOf(snapshot: RoutingSnapshot, name: string): LiveTable {
  const last = lastTables.get(snapshot);
  if (last?.listeners.has(name) === true) return last;
  const listeners = snapshot.listeners.filter((listener) => listener.name === name);
  const inputs = { nowMs: () => 0, logNowMs: () => snapshot.logTimeMs, random: () => 0 };
  const slots = snapshot.pools.flatMap((pool) => pool.backends.map((backend) => backend.slot + 1));
  const registry = new RuntimeRegistry(privateCounts(slots.reduce((a, b) => Math.max(a, b), 1)));
  const table = buildTable({ ...snapshot, listeners, certificates: [] }, registry, inputs);
  lastTables.set(snapshot, table);
  return table;
}

/** Returns null if the listener does not exist. */
export function explain(snapshot: RoutingSnapshot, request: ExplainRequest): RouteExplanation | null {
  const table = tableOf(snapshot, request.listener);
  const listener = table.listeners.get(request.listener);
  if (listener === undefined) return null;
  const { host, method, clientIp, headers } = request;
  const [, path = '', query = ''] = /^([^?]*)\??(.*)/s.exec(request.path) ?? [];
  const lines = headers.map(({ name, value }) => [name, value] as const);
  const input = routeQuery({ host, method, clientIp, path, query }, lines);
  const decision = decideRoute(listener, input, input.host);
  const { index, revision } = snapshot;
  const refused = { index, revision, route: -1, match: null, action: null, pools: [], filters: [] };
  if (typeof decision === 'string') return { ...refused, refusal: decision };
  if (decision.rejectsRewrite || decision.filters.some(({ applies }) => applies === null))
    return { ...refused, refusal: ERROR.ambiguousPath.reason };
  const filters = decision.filters.map(({ config, scope, applies }) => ({
    name: filterName(config),
    scope,
    applies: applies === true,
    ...(config.forPool !== undefined && { forPool: config.forPool }),
  }));
  const { route } = decision;
  if (route === null) return { ...refused, refusal: ERROR.noRoute.reason, filters };
  const { engine } = listener.spec;
  const context = { ...decision.request, tried: [] };
  const [isHttp, sessions] = [readsRequests(listener, input.host), sessionsOf(snapshot, request)];
  const { match, action } = route.spec;
  const matched = { index, revision, route: listener.spec.routes.indexOf(route.spec), refusal: '', match, filters };
  const [status] = decision.filters.flatMap(({ config, applies }) => (applies === true ? certainStatus(config) : []));
  if (status !== undefined) return { ...matched, action: { type: 'respond', status }, pools: [] };
  const pools = explainPools(table, route, { engine, isHttp, sessions, context, snapshot });
  return { ...matched, action: explainAction(action), pools };
}

/** Returns the status with which a filter responds to every request that meets its conditions, if there is one. */
function certainStatus(config: FilterConfig): number[] {
  if (config.forPool !== undefined) return [];
  if (config.type === 'maintenance' && config.enabled) return [503];
  return config.type === 'deny' && config.ratio === 1 ? [config.status] : [];
}

interface DecisionInput {
  readonly engine: ListenerSpec['engine'];
  readonly isHttp: boolean;
  readonly sessions: Affinity;
  readonly context: PickContext;
  readonly snapshot: RoutingSnapshot;
}

function explainPool(pool: BackendPool, splitRatio: number, input: DecisionInput): PoolExplanation {
  const { spec } = pool;
  const { tiers, fallback } = pool.plan();
  const [first] = tiers;
  const total = first?.weights.reduce((sum, weight) => sum + weight, 0) ?? 0;
  const candidates = pool.backends.map((backend): BackendCandidate => {
    const at = first?.backends.indexOf(backend) ?? -1;
    const { priority, weight, state, verdict } = backend.spec;
    const reason =
      exclusionReason(backend.spec, fallback) || (at < 0 ? 'backends with a lower priority number are available' : '');
    const shareRatio = at < 0 ? 0 : (first?.weights[at] ?? 0) / total;
    return { backend: backend.id, priority, weight, state, verdict: reportedVerdict(verdict), shareRatio, reason };
  });
  const open = fallback === 'all' ? '; all backends are down, and failOpen is set' : '';
  const decided = decide(pool, input);
  const isAdaptive = spec.adaptive === true && input.isHttp;
  const adaptive = isAdaptive && { adaptive: `${avoidanceText(decided)}; ${overloadText(spec)}` };
  const common = { pool: spec.name, splitRatio, algorithm: spec.algorithm, ...adaptive, candidates };
  return { ...common, ...decided, why: decided.why + open };
}

type Decision = Pick<PoolExplanation, 'key' | 'pin' | 'choice' | 'deterministic' | 'why'>;

function avoidanceText({ choice }: Decision): string {
  return choice === null
    ? 'each node avoids a backend that serves worse'
    : 'this request stays with its backend even if that one is avoided';
}

function overloadText({ upstream }: PoolSpec): string {
  return upstream.maxConnections > 0
    ? 'requests above maxConnections wait in a fair queue'
    : 'in an overload, requests wait in a fair queue';
}

function decide(pool: BackendPool, input: DecisionInput): Decision {
  const byProxy = decideByProxy(pool, input);
  if (input.engine === 'proxy' || pool.plan().tiers.length === 0) return byProxy;
  const hashed = pool.kind.hashes || pool.spec.affinity?.type === 'source-ip' ? 'address' : 'address and port';
  const byKernel = `chosen in the kernel by a hash of the client's ${hashed}, with these shares`;
  const otherwise = byProxy.choice === null ? byProxy.why : `${byProxy.choice}, ${byProxy.why}`;
  const why =
    input.engine === 'auto' ? `${byKernel}; if the proxy serves the listener instead: ${otherwise}` : byKernel;
  return { key: '', pin: null, choice: null, deterministic: false, why };
}

function decideByProxy(pool: BackendPool, input: DecisionInput): Decision {
  const { spec } = pool;
  const session = sessionOf(pool, input);
  const pinned = session.pin === null ? null : pool.backend(session.pin);
  if (pinned !== null && pool.servesPinned(pinned) && !pool.isIdleBackup(pinned))
    return { ...session, choice: pinned.id, deterministic: true, why: `pinned by ${spec.affinity?.type}` };
  if (pinned !== null && spec.affinity?.strict === true && !pool.isIdleBackup(pinned))
    return {
      ...session,
      choice: null,
      deterministic: true,
      why: 'the backend of this session is not available, and affinity is strict',
    };
  if (pool.plan().tiers.length === 0)
    return { ...session, choice: null, deterministic: true, why: 'no backend is available' };
  if (session.key !== '' && spec.affinity?.type !== 'cookie') {
    const choice = pool.pickByKey(session.key, input.context)?.id ?? null;
    const kind = spec.affinity?.type === 'header-learn' && session.pin === null ? 'unknown' : 'new';
    return { ...session, choice, deterministic: true, why: `${kind} session, assigned by rendezvous hash` };
  }
  if (session.pin !== null && spec.affinity !== null) {
    const request = { pick: input.context, isSecure: false, affinityKey: input.snapshot.settings.affinityKey };
    const choice = input.sessions.choose(pool, spec.affinity, request).backend?.id ?? null;
    return { ...session, choice, deterministic: true, why: 'displaced session, assigned by rendezvous hash' };
  }
  if (pool.kind.hashes) {
    const choice = pool.pick(input.context)?.id ?? null;
    const bounded = spec.boundedLoadRatio > 0;
    const why = bounded
      ? `${spec.algorithm} hash, unless the backend has reached its load limit`
      : `${spec.algorithm} hash`;
    return { ...session, key: hashKey(spec.hash, input.context), choice, deterministic: !bounded, why };
  }
  const followsLoad = sharesLoad({ ...spec, loadScope: 'cluster' });
  return {
    ...session,
    choice: null,
    deterministic: false,
    why: `${spec.algorithm}, with these shares${followsLoad ? ' at equal load' : ''}`,
  };
}

function sessionOf(pool: BackendPool, { sessions, context, snapshot }: DecisionInput): Pick<Decision, 'key' | 'pin'> {
  const { affinity } = pool.spec;
  if (affinity === null) return { key: '', pin: null };
  const client = { pick: context, affinityKey: snapshot.settings.affinityKey };
  const { key, backendId } = sessions.sessionIn(pool, affinity, client);
  return { key, pin: backendId };
}

/** Reads the pins of the request, and never writes any. */
function sessionsOf({ logTimeMs }: RoutingSnapshot, request: ExplainRequest): Affinity {
  const get = (pool: string, key: string): string | null => request.pinOf?.(pool, key) ?? null;
  return new Affinity({ nowMs: () => 0, logNowMs: () => logTimeMs }, { get, set: () => undefined, unconfirmed: false });
}

/** Omits the pools of a split that the request's session cannot go to. */
function explainPools(table: LiveTable, route: RouteTable, input: DecisionInput): PoolExplanation[] {
  const shares = route.stickyShares();
  const client = { pick: input.context, affinityKey: input.snapshot.settings.affinityKey };
  const possible = shares === null ? null : input.sessions.narrowSplit(shares, client);
  const isNarrowed = possible !== null && possible.length !== shares?.length;
  const split = isNarrowed
    ? possible.map(({ pool, weight }) => ({ pool: pool.spec.name, weight }))
    : routeSplit(route.spec);
  const total = split.reduce((sum, part) => sum + part.weight, 0);
  return split.flatMap(({ pool: name, weight }) => {
    const pool = table.pools.get(name);
    if (pool === undefined) return [];
    const explained = explainPool(pool, total === 0 ? 0 : weight / total, input);
    return isNarrowed ? { ...explained, why: `${explained.why}; affinity selects this pool of the split` } : explained;
  });
}
