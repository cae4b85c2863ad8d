/** Turns the tables of a proxy thread into its list of the busiest clients and paths. */
import { type BusiestReport, type BusyClient, type BusyPath, rankBusiest } from '@flotilla/shared';
import { keyOf, partsOf, type TableName, type Tables, type Tally } from './tally.ts';

interface Query {
  /** Null for all hosts. */
  readonly host: string | null;
  readonly limit: number;
  readonly nowMs: number;
  readonly windowMs: number;
}

export function reportOf(sources: readonly Tables[], { host, limit, nowMs, windowMs }: Query): BusiestReport {
  const prefix = host === null ? '' : keyOf(host, '');
  const tallies = (name: TableName): Tally[] =>
    sources.flatMap((tables) => tables.tallies(name)).filter(({ key }) => key.startsWith(prefix));
  const totals = tallies('totals');
  const clients = [
    ...tallies('clients').map((tally) => requestsRow(tally, nowMs)),
    ...tallies('connections').map((tally) => connectionsRow(tally, nowMs)),
  ];
  const paths = [...tallies('usualPaths'), ...tallies('slowPaths'), ...tallies('failedPaths')];
  const pathRows = paths.map((tally) => pathRow(tally, nowMs));
  return {
    windowMs,
    isEstimate: sources.some(({ isEstimate }) => isEstimate),
    missingThreadsCount: 0,
    requestsCount: totals.reduce((sum, { count }) => sum + count, 0),
    requestsPerSecond: totals.reduce((sum, tally) => sum + tally.perSecond(nowMs), 0),
    ...rankBusiest(clients, pathRows, limit),
  };
}

function requestsRow(tally: Tally, nowMs: number): BusyClient {
  return {
    client: partsOf(tally.key)[1],
    requestsCount: tally.count,
    requestsPerSecond: tally.perSecond(nowMs),
    waitingCount: tally.waitingCount(nowMs),
    failedCount: tally.failedCount,
    refusedCount: tally.refusedCount,
    connectionsCount: 0,
    connectionsPerSecond: 0,
    example: tally.lastPathKey === null ? null : partsOf(tally.lastPathKey).join(''),
  };
}

function connectionsRow(tally: Tally, nowMs: number): BusyClient {
  return {
    ...requestsRow(tally, nowMs),
    requestsCount: 0,
    requestsPerSecond: 0,
    connectionsCount: tally.count,
    connectionsPerSecond: tally.perSecond(nowMs),
  };
}

function pathRow(tally: Tally, nowMs: number): BusyPath {
  const [host, path] = partsOf(tally.key);
  const perSecond = tally.perSecond(nowMs);
  return {
    host,
    path,
    requestsCount: tally.count,
    requestsPerSecond: perSecond,
    waitingCount: tally.waitingCount(nowMs),
    failedCount: tally.failedCount,
    // Failures have their own table, so a tally has either only failures or none.
    failuresPerSecond: tally.failedCount > 0 ? perSecond : 0,
    failure: tally.lastFailure,
    slowCount: tally.slowCount,
    meanMs: tally.totalMs / tally.count,
    maxMs: tally.maxMs,
  };
}
