/** Translates the real servers, the scheduler and the persistence of a virtual server into a pool. */
import { canonicalIp, formatHostPort } from '@flotilla/shared';
import { PRIORITY_MAX, WEIGHT_MAX } from '@flotilla/shared/schema';
import type { ImportContext } from '../translation/context.ts';
import { Names, type Pool } from '../translation/draft.ts';
import type { Report } from '../translation/report.ts';
import { type RealServer, translateChecks } from './checks.ts';
import { childOf, childrenOf, type Statement, subtree, valueOf } from './parse.ts';
import { isDatabasePort } from './scripts.ts';

export interface Service {
  readonly statement: Statement;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** `NAT`, `DR` or `TUN`. */
  readonly method: string;
  readonly ssl: Statement | undefined;
}

export interface TranslatedPool {
  readonly pool: Omit<Pool, 'name'>;
  readonly servers: readonly RealServer[];
  readonly isDatabase: boolean;
  readonly isClosed: boolean;
}

type Backend = NonNullable<Pool['backends']>[number];

const DEFAULT_PERSISTENCE_SECONDS = 360;
export const CLOSED_ADVICE =
  'This may decide which database gets writes, so all backends are in maintenance. Give the pool a check of the role, then remove their `state`.';

const ALGORITHMS: ReadonlyMap<string, NonNullable<Pool['algorithm']>> = new Map([
  ['rr', 'round-robin'],
  ['wrr', 'round-robin'],
  ['fo', 'round-robin'],
  ['lc', 'least-connections'],
  ['wlc', 'least-connections'],
  ['sh', 'rendezvous'],
  ['mh', 'maglev'],
  ['twos', 'p2c'],
]);

export function translatePool(service: Service, context: ImportContext): TranslatedPool {
  const { statement, ssl } = service;
  const { report } = context;
  const servers = serversOf(service, 'real_server', report);
  const sorry = serversOf(service, 'sorry_server', report);
  const isDatabase = [service, ...servers].some(({ port }) => isDatabasePort(port));
  let isClosed = false;
  const lose = ({ directive }: Statement, advice: string, checksDatabase = false): void => {
    if (!isDatabase && !checksDatabase) return report.unsupported(directive, advice);
    report.unsafe(directive, `${advice} ${CLOSED_ADVICE}`);
    isClosed = true;
  };
  for (const include of subtree(statement).filter(({ keyword }) => keyword === 'include'))
    if (isDatabase) lose(include, 'The file cannot be read, and may contain a check.');
  const isUdp = service.protocol === 'udp';
  const health = translateChecks(servers, { ...context, virtualServer: statement, isUdp, ssl, lose });
  if (health.protocol !== 'none')
    for (const { statement: fallback } of sorry)
      report.different(fallback.directive, "The sorry server must pass the pool's health check too.");
  const scheduler = schedulerOf(statement, report);
  const maxConnections = connectionLimit(servers, report);
  const pool = {
    algorithm: ALGORITHMS.get(scheduler) ?? 'least-connections',
    affinity: affinityOf(statement, report),
    health,
    upstream: { maxConnections, ...(maxConnections > 0 && { maxConnectionsScope: 'node' as const }) },
    backends: backendsOf(servers, sorry, scheduler, report),
  };
  return { pool, servers: [...servers, ...sorry], isDatabase, isClosed };
}

function serversOf(
  { statement: parent, port: virtualPort, method }: Service,
  keyword: string,
  report: Report,
): RealServer[] {
  return childrenOf(parent, keyword).flatMap((statement) => {
    const ip = canonicalIp(statement.args[0] ?? '');
    if (ip === null) {
      for (const { directive } of subtree(statement))
        report.omitted(directive, 'The server has no valid IP address, so it was left out.');
      return [];
    }
    for (const { directive } of [statement, ...childrenOf(statement, 'weight')]) report.translated(directive);
    const port = Number(statement.args[1]) || virtualPort;
    return [{ statement, ip, port, trafficPort: method === 'NAT' ? port : virtualPort }];
  });
}

function schedulerOf(virtualServer: Statement, report: Report): string {
  const statement = childOf(virtualServer, 'lb_algo', 'lvs_sched');
  const scheduler = statement?.args[0] ?? 'wlc';
  if (statement === undefined) return scheduler;
  if (ALGORITHMS.has(scheduler)) report.translated(statement.directive);
  else report.different(statement.directive, 'There is no such algorithm, so the pool uses least-connections.');
  if (scheduler === 'sh' || scheduler === 'mh')
    report.different(statement.directive, 'The hash function differs, so most clients move to another server once.');
  const weights = childrenOf(virtualServer, 'real_server').map((server) => valueOf(server, 'weight') ?? '1');
  if (scheduler === 'fo' && new Set(weights).size < weights.length)
    report.different(statement.directive, 'Servers with the same weight share the connections. Check `priority`.');
  return scheduler;
}

function affinityOf(virtualServer: Statement, report: Report): NonNullable<Pool['affinity']> | null {
  const statement = childOf(virtualServer, 'persistence_timeout');
  if (statement === undefined) return null;
  report.translated(statement.directive);
  const seconds = Number(statement.args[0] ?? DEFAULT_PERSISTENCE_SECONDS);
  return seconds > 0 ? { type: 'source-ip', ttlMs: seconds * 1_000 } : null;
}

function connectionLimit(servers: readonly RealServer[], report: Report): number {
  const limits = servers.flatMap(({ statement }) => childrenOf(statement, 'uthreshold'));
  const values = limits.map(({ args }) => Number(args[0])).filter((value) => value > 0);
  const lowest = values.length === 0 ? 0 : Math.min(...values);
  for (const { directive } of limits)
    report.different(directive, `The limit is ${lowest} for every backend of the pool, and counts per node.`);
  return lowest;
}

function backendsOf(
  servers: readonly RealServer[],
  sorry: readonly RealServer[],
  scheduler: string,
  report: Report,
): Backend[] {
  const weights = servers.map(({ statement }) => Number(valueOf(statement, 'weight') ?? 1));
  const descending = [...new Set(weights)].filter((weight) => weight > 0).sort((a, b) => b - a);
  const scale = Math.min(1, WEIGHT_MAX / (descending[0] ?? 1));
  // These schedulers only distinguish a weight of 0. With `fo`, the highest weight gets all connections.
  const usesWeights = descending.length > 1 && !['rr', 'lc', 'fo'].includes(scheduler);
  if (usesWeights && scale < 1)
    for (const { directive } of servers.flatMap(({ statement }) => childrenOf(statement, 'weight')))
      report.different(directive, `The weights are scaled to at most ${WEIGHT_MAX}, and rounded up.`);
  const tierCount = scheduler === 'fo' ? descending.length : 1;
  const ids = new Names();
  return [...servers, ...sorry].map(({ ip, trafficPort }, at): Backend => {
    const backend = { id: ids.take(ip), address: formatHostPort({ host: ip, port: trafficPort }) };
    const weight = weights[at];
    if (weight === undefined) return { ...backend, priority: Math.min(PRIORITY_MAX, tierCount) };
    if (weight === 0) return { ...backend, weight };
    if (scheduler === 'fo') return { ...backend, priority: Math.min(PRIORITY_MAX, descending.indexOf(weight)) };
    return usesWeights ? { ...backend, weight: Math.ceil(weight * scale) } : backend;
  });
}
