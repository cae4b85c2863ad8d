/** Renders the busiest clients and paths for `flotilla top`. Hosts and paths come from clients, so they are escaped. */
import { type ApiResponse, type BusyClient, type BusyPath, oneLine } from '@flotilla/shared';
import { FLOTILLA } from '../invocation.ts';
import { colors, type Column, duration, renderList } from '../output/index.ts';

export type Busiest = ApiResponse<'GET /v1/busiest'>;

/** The lines of the two screens that are not rows of a table. */
const CLIENTS_OTHER_LINES_COUNT = 10;
const PATHS_OTHER_LINES_COUNT = 17;
const PATH_TABLES_COUNT = 3;

/** Returns how many rows of each table fit on a terminal with this many lines. */
export function fittingRowsCount(screen: 'clients' | 'paths', linesCount: number): number {
  const count =
    screen === 'clients'
      ? linesCount - CLIENTS_OTHER_LINES_COUNT
      : Math.floor((linesCount - PATHS_OTHER_LINES_COUNT) / PATH_TABLES_COUNT);
  return Math.max(2, count);
}

export function renderClients(busiest: Busiest, host: string | undefined): string {
  const { requestsPerSecond, gateways } = busiest;
  const columns: Column<BusyClient>[] = [
    { title: 'client', get: ({ client }) => clientText(busiest, client) },
    { title: 'req/s', get: (row) => rate(row.requestsPerSecond) },
    { title: 'share', get: (row) => percent(row.requestsPerSecond, requestsPerSecond) },
    { title: 'waiting', get: (row) => rate(row.waitingCount) },
    { title: 'requests', get: (row) => row.requestsCount },
    { title: 'failed', get: (row) => row.failedCount },
    { title: 'refused', get: (row) => row.refusedCount },
    { title: 'conn/s', get: (row) => (host === undefined ? rate(row.connectionsPerSecond) : null), isOptional: true },
    { title: 'example', get: (row) => row.example },
  ];
  return [
    ...headLines(busiest, host),
    '',
    table(busiest.clients, columns),
    '',
    ...waitingLines(busiest),
    gateways.length > 0
      ? colors.yellow(
          `Docker hides the addresses of clients behind its gateway ${gateways.join(', ')}. A block would refuse them all.`,
        )
      : colors.dim(`To refuse a client on all nodes: ${FLOTILLA} block ADDRESS --for 1h`),
  ].join('\n');
}

function clientText({ blocked, gateways }: Busiest, client: string): string {
  const notes = [...(gateways.includes(client) ? ['gateway'] : []), ...(blocked.includes(client) ? ['blocked'] : [])];
  return notes.length === 0 ? client : `${client} (${notes.join(', ')})`;
}

/** An overload leads to the screen of clients, but its cause can be a slow path that many clients request. */
function waitingLines({ busiestPaths, slowestPaths }: Busiest): string[] {
  const [path] = [...busiestPaths, ...slowestPaths].sort((a, b) => b.waitingCount - a.waitingCount);
  if (path === undefined || path.waitingCount < 1) return [];
  const figures = `${rate(path.waitingCount)} at a time; see ${FLOTILLA} top --paths`;
  return [`Requests wait most for ${oneLine(urlOf(path))} (${figures})`];
}

export function renderPaths(busiest: Busiest, host: string | undefined): string {
  const section = (title: string, rows: readonly BusyPath[], columns: readonly Column<BusyPath>[]): string[] => [
    '',
    colors.bold(title),
    table(rows, columns),
  ];
  return [
    ...headLines(busiest, host),
    ...section('Busiest', busiest.busiestPaths, PATH_COLUMNS),
    ...section('Slowest', busiest.slowestPaths, PATH_COLUMNS),
    ...section('Most failing', busiest.failingPaths, FAILING_COLUMNS),
    '',
    colors.dim(`* stands for an ID. To see failed requests: ${FLOTILLA} failures --host HOST --path PREFIX`),
  ].join('\n');
}

/** Returns the line for the overview, or none without current traffic. */
export function busiestLines(busiest: Busiest | undefined): string[] {
  const [client] = busiest?.clients ?? [];
  const [path] = busiest?.busiestPaths ?? [];
  if (client === undefined || path === undefined || path.requestsPerSecond === 0) return [];
  const about = busiest?.isEstimate === true ? 'about ' : '';
  const text = (name: string, row: BusyClient | BusyPath): string =>
    `${oneLine(name)} (${about}${rate(row.requestsPerSecond)} req/s)`;
  return [`busiest client ${text(client.client, client)}, path ${text(urlOf(path), path)}`];
}

/** Names what the figures lack. */
export function omissions({ nodes, missingThreadsCount }: Busiest): string[] {
  return [
    ...nodes.flatMap(({ id, error }) => (error === null ? [] : oneLine(`${id} is not included: ${error}`))),
    ...(missingThreadsCount === 0 ? [] : [`proxy threads that did not respond in time: ${missingThreadsCount}`]),
  ];
}

function headLines(busiest: Busiest, host: string | undefined): string[] {
  const { requestsPerSecond, requestsCount, windowMs, isEstimate } = busiest;
  const totals = `${rate(requestsPerSecond)} req/s now, ${requestsCount} in the last ${duration(windowMs)}`;
  return [
    `${oneLine(host ?? 'all hosts')}: ${totals}${isEstimate ? '; counts are estimates' : ''}`,
    ...omissions(busiest).map(colors.yellow),
  ];
}

const table = <Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string =>
  renderList('table', { value: null, rows, columns });

const rate = (perSecond: number): string => perSecond.toFixed(perSecond < 100 ? 1 : 0);
const percent = (part: number, whole: number): string | null =>
  whole === 0 ? null : `${Math.round((100 * part) / whole)} %`;
const urlOf = ({ host, path }: BusyPath): string => host + path;

/** The path comes last, so that a long one pushes no figure off the screen. */
const PATH_COLUMNS: readonly Column<BusyPath>[] = [
  { title: 'req/s', get: (row) => rate(row.requestsPerSecond) },
  { title: 'requests', get: (row) => row.requestsCount },
  { title: 'failed', get: (row) => row.failedCount },
  { title: 'mean', get: (row) => duration(row.meanMs) },
  { title: 'max', get: (row) => duration(row.maxMs) },
  { title: 'path', get: urlOf },
];

const FAILING_COLUMNS: readonly Column<BusyPath>[] = [
  { title: 'fail/s', get: (row) => rate(row.failuresPerSecond) },
  { title: 'failed', get: (row) => row.failedCount },
  { title: 'ratio', get: (row) => percent(row.failedCount, row.requestsCount) },
  { title: 'outcome', get: (row) => row.failure },
  { title: 'path', get: urlOf },
];
