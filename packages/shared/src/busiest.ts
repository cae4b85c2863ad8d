/** Adds up and ranks the busiest clients and paths. Threads, nodes and the cluster all use the same rules. */
import type { BusiestReport, BusyClient, BusyPath } from './api/index.ts';

export const BUSIEST_MAX_COUNT = 100;
const PART_MARGIN_COUNT = 20;
const LISTS = ['clients', 'busiestPaths', 'slowestPaths', 'failingPaths'] as const;

/** The rows to request from each part. A row can be at the top of the sum without being at the top of any part. */
export const busiestPartLimit = (limit: number): number => Math.min(BUSIEST_MAX_COUNT, limit + PART_MARGIN_COUNT);

/** Each part must have been requested with `busiestPartLimit(limit)`. */
export function mergeBusiest(parts: readonly BusiestReport[], limit: number): BusiestReport {
  const sum = (get: (part: BusiestReport) => number): number => parts.reduce((total, part) => total + get(part), 0);
  const isCut = (part: BusiestReport): boolean => LISTS.some((list) => part[list].length >= busiestPartLimit(limit));
  // A path can be in several lists of a part, and must count only once.
  const pathsOf = ({ busiestPaths, slowestPaths, failingPaths }: BusiestReport): BusyPath[] => [
    ...new Map([...busiestPaths, ...slowestPaths, ...failingPaths].map((row) => [pathKey(row), row])).values(),
  ];
  const clients = parts.flatMap((part) => part.clients);
  return {
    windowMs: Math.max(0, ...parts.map(({ windowMs }) => windowMs)),
    isEstimate: parts.some((part) => part.isEstimate || (parts.length > 1 && isCut(part))),
    missingThreadsCount: sum((part) => part.missingThreadsCount),
    requestsCount: sum((part) => part.requestsCount),
    requestsPerSecond: sum((part) => part.requestsPerSecond),
    ...rankBusiest(clients, parts.flatMap(pathsOf), limit),
  };
}

/** Adds up the rows that have the same client or path, and returns at most `limit` for each list. */
export function rankBusiest(
  clientRows: readonly BusyClient[],
  pathRows: readonly BusyPath[],
  limit: number,
): Pick<BusiestReport, (typeof LISTS)[number]> {
  const clients = summed(clientRows, ({ client }) => client, addClients);
  const paths = summed(pathRows, pathKey, addPaths);
  const failing = paths.filter(({ failedCount }) => failedCount > 0);
  return {
    clients: top(clients, limit, [
      // A client can take all workers with a few requests per second, if they are slow.
      (row) => Math.max(row.requestsPerSecond, row.connectionsPerSecond, row.waitingCount),
      (row) => Math.max(row.requestsCount, row.connectionsCount),
    ]),
    busiestPaths: top(paths, limit, [(row) => row.requestsPerSecond, (row) => row.requestsCount]),
    slowestPaths: top(paths, limit, [(row) => row.meanMs, (row) => row.slowCount]),
    failingPaths: top(failing, limit, [(row) => row.failuresPerSecond, (row) => row.failedCount]),
  };
}

const pathKey = ({ host, path }: BusyPath): string => `${host} ${path}`;

function summed<Row>(rows: readonly Row[], keyOf: (row: Row) => string, add: (a: Row, b: Row) => Row): Row[] {
  const sums = new Map<string, Row>();
  for (const row of rows) {
    const key = keyOf(row);
    const sum = sums.get(key);
    sums.set(key, sum === undefined ? row : add(sum, row));
  }
  return [...sums.values()];
}

function addClients(a: BusyClient, b: BusyClient): BusyClient {
  return {
    client: a.client,
    requestsCount: a.requestsCount + b.requestsCount,
    requestsPerSecond: a.requestsPerSecond + b.requestsPerSecond,
    waitingCount: a.waitingCount + b.waitingCount,
    failedCount: a.failedCount + b.failedCount,
    refusedCount: a.refusedCount + b.refusedCount,
    connectionsCount: a.connectionsCount + b.connectionsCount,
    connectionsPerSecond: a.connectionsPerSecond + b.connectionsPerSecond,
    example: (b.requestsPerSecond > a.requestsPerSecond ? b.example : a.example) ?? a.example ?? b.example,
  };
}

function addPaths(a: BusyPath, b: BusyPath): BusyPath {
  const requestsCount = a.requestsCount + b.requestsCount;
  return {
    host: a.host,
    path: a.path,
    requestsCount,
    requestsPerSecond: a.requestsPerSecond + b.requestsPerSecond,
    waitingCount: a.waitingCount + b.waitingCount,
    failedCount: a.failedCount + b.failedCount,
    failuresPerSecond: a.failuresPerSecond + b.failuresPerSecond,
    failure: (b.failuresPerSecond > a.failuresPerSecond ? b.failure : a.failure) ?? a.failure ?? b.failure,
    slowCount: a.slowCount + b.slowCount,
    meanMs: (a.meanMs * a.requestsCount + b.meanMs * b.requestsCount) / requestsCount,
    maxMs: Math.max(a.maxMs, b.maxMs),
  };
}

type Measure<Row> = (row: Row) => number;

/**
 * Sorts by the first measure, but chooses half of the rows by the second. A list by rate thus also has the flood that
 * has just ended, and a list by mean wait also has the slow path that most requests suffer from.
 */
function top<Row>(rows: readonly Row[], limit: number, [first, second]: [Measure<Row>, Measure<Row>]): Row[] {
  const sorted = rows.toSorted((a, b) => first(b) - first(a) || second(b) - second(a));
  const chosen = new Set(sorted.slice(0, Math.ceil(limit / 2)));
  for (const row of sorted.toSorted((a, b) => second(b) - second(a))) {
    if (chosen.size >= limit) break;
    chosen.add(row);
  }
  return sorted.filter((row) => chosen.has(row));
}
