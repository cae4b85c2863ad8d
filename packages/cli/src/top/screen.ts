/** Renders the screen of `flotilla top` as text. */
import {
  backendName,
  colors,
  compareIds,
  conditionText,
  duration,
  LOAD_COLUMNS,
  nodesText,
  renderList,
} from '../output/index.ts';
import { busiestLines } from './busiest-screen.ts';
import type { TopBackend, TopNode, TopView } from './source.ts';

/** Sort orders for backends. The `s` key cycles through them. */
export const SORTS = ['name', 'requests', 'errors', 'latency', 'load'] as const;
export type TopSort = (typeof SORTS)[number];

/** On terminals narrower than this, names are shortened to leave room for the other columns. */
const WIDE_COLUMNS = 160;
const NAME_SHOWN_CHARS = 16;
const NODES_SHOWN_MIN_COUNT = 5;
const CONDITIONS_SHOWN_COUNT = 5;
/** The lines that show neither a node nor a backend. */
const OTHER_LINES_COUNT = 9;

/** `columns` and `rows` are the size of the terminal. */
export function renderTop(view: TopView, sort: TopSort, columns = Infinity, rows = Infinity): string {
  const { server, counted, leader, quorum, revision, nodes, backends } = view;
  const ready = nodes.filter((node) => node.ready).length;
  const named = sorted(backends, sort).map((row) => ({ ...row, backend: backendName(row) }));
  const up = backends.filter(({ verdict }) => verdict === 'up').length;
  const head = `${leader === null ? colors.red('no leader') : `leader ${leader}`}, ${
    quorum ? 'quorum' : colors.red('NO QUORUM')
  }, revision ${revision}; ${ready} of ${nodes.length} nodes ready, ${up} of ${backends.length} backends up${affectedText(backends)}`;
  const missing = view.uncounted.length === 0 ? '' : `; load excludes ${nodesText(view.uncounted)}`;
  const cache = view.cache ? [`cache: ${view.cache}`] : [];
  const notes = [...cache, ...busiestLines(view.busiest), ...conditionLines(named)];
  const freeRows = rows - OTHER_LINES_COUNT - notes.length - backends.length;
  return [
    head,
    ...notes,
    '',
    nodeTable(nodes, Math.max(NODES_SHOWN_MIN_COUNT, Math.floor(rows / 3), freeRows)),
    '',
    renderList('table', { value: null, rows: shortened(named, columns), columns: BACKEND_COLUMNS }),
    '',
    colors.dim(`from ${server}; request rates include ${nodesText(counted)}${missing}; sorted by ${sort}`),
  ].join('\n');
}

function affectedText(backends: readonly TopBackend[]): string {
  const groups = Map.groupBy(backends, ({ condition }) => condition?.state);
  groups.delete(undefined);
  return [...groups].map(([state, { length }]) => `, ${colors.yellow(`${length} ${state}`)}`).join('');
}

/** The last column is cut off on most terminals, so the first reasons are repeated above the tables. */
function conditionLines(backends: readonly TopBackend[]): string[] {
  const affected = backends.filter(({ condition }) => condition !== undefined);
  const lines = affected
    .slice(0, CONDITIONS_SHOWN_COUNT)
    .map((row) => `${row.pool}/${row.backend} is ${conditionText(row)}`);
  return affected.length > lines.length
    ? [...lines, colors.dim(`… and ${affected.length - lines.length} more`)]
    : lines;
}

/** If not all nodes fit above the backends, the leader and those that need attention come first. */
function nodeTable(nodes: readonly TopNode[], maxCount: number): string {
  const rank = ({ role, ready }: TopNode): number => (role === 'leader' ? 0 : ready ? 2 : 1);
  const rows = nodes.toSorted((a, b) => rank(a) - rank(b) || compareIds(a, b)).slice(0, maxCount);
  const table = renderList('table', { value: null, rows: rows.toSorted(compareIds), columns: NODE_COLUMNS });
  const omitted = nodes.length - rows.length;
  return omitted === 0 ? table : `${table}\n${colors.dim(`… and ${omitted} more; top --once lists all`)}`;
}

function sorted(backends: readonly TopBackend[], sort: TopSort): TopBackend[] {
  const by = {
    name: () => 0,
    requests: (row: TopBackend) => row.perSecond ?? 0,
    errors: errorsOf,
    latency: (row: TopBackend) => row.p99Ms ?? 0,
    load: (row: TopBackend) => (row.open ?? 0) + (row.queued ?? 0),
  }[sort];
  const name = ({ pool, backend }: TopBackend): string => `${pool}/${backend}`;
  return backends.toSorted((a, b) => by(b) - by(a) || (name(a) < name(b) ? -1 : 1));
}

function shortened(backends: readonly TopBackend[], columns: number): readonly TopBackend[] {
  if (columns >= WIDE_COLUMNS) return backends;
  return backends.map((row) => ({ ...row, pool: short(row.pool), backend: short(row.backend) }));
}

/** Shortens a name in the middle, so that names with different suffixes stay distinguishable. */
const short = (name: string): string =>
  name.length <= NAME_SHOWN_CHARS
    ? name
    : `${name.slice(0, NAME_SHOWN_CHARS / 2)}…${name.slice(1 - NAME_SHOWN_CHARS / 2)}`;

const errorsOf = (row: TopBackend): number => row.errorsPerSecond ?? 0;
const latency = (ms: number | null): string => (ms !== null && ms < 10 ? `${ms.toFixed(1)} ms` : duration(ms));
const rate = (perSecond: number | null): string | null => perSecond?.toFixed(1) ?? null;

const NODE_COLUMNS = [
  { title: 'node', get: (row: TopNode) => row.id },
  { title: 'role', get: (row: TopNode) => row.role },
  { title: 'alive', get: (row: TopNode) => (row.alive ? 'yes' : 'no') },
  { title: 'ready', get: (row: TopNode) => (row.ready ? 'yes' : 'no') },
  { title: 'drain', get: (row: TopNode) => row.drain },
  { title: 'applied', get: (row: TopNode) => row.appliedIndex },
  { title: 'digest', get: (row: TopNode) => row.digest?.slice(0, 8) },
  { title: 'req/s', get: (row: TopNode) => rate(row.perSecond) },
  { title: 'conns', get: (row: TopNode) => row.connections },
  { title: 'loop', get: (row: TopNode) => duration(row.eventLoopDelayMs) },
  { title: 'up', get: (row: TopNode) => duration(row.uptimeMs) },
];

/** A pool that fails open uses backends that are down, and their condition must not hide that. */
const conditionIfUp = ({ verdict, condition }: TopBackend) => (verdict === 'up' ? condition : undefined);

const BACKEND_COLUMNS = [
  { title: 'pool', get: (row: TopBackend) => row.pool },
  { title: 'backend', get: (row: TopBackend) => row.backend },
  { title: 'verdict', get: (row: TopBackend) => conditionIfUp(row)?.state ?? row.verdict },
  { title: 'weight', get: (row: TopBackend) => row.weight },
  { title: 'req/s', get: (row: TopBackend) => rate(row.perSecond) },
  { title: 'fail/s', get: (row: TopBackend) => rate(row.errorsPerSecond) },
  ...LOAD_COLUMNS,
  { title: 'p50', get: (row: TopBackend) => latency(row.p50Ms) },
  { title: 'p99', get: (row: TopBackend) => latency(row.p99Ms) },
  { title: 'observers', get: (row: TopBackend) => row.observers },
  { title: 'reason', get: (row: TopBackend) => conditionIfUp(row)?.reason ?? row.reason },
];
