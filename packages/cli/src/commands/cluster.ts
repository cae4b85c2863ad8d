/** Commands that show the state of the cluster: `status`, `members`, `leader`, `health` and `sessions`. */
import type { Command } from 'commander';
import { describePoolsDown, findPoolsDown } from '../output/pools-down.ts';
import { duration, renderList, renderRecord } from '../output/render.ts';
import type { Column } from '../output/render.ts';
import { examples } from '../invocation.ts';
import { apiCommand, apiContext, numberBetween, show } from './api-command.ts';
import { colors } from '../output/terminal.ts';

interface Items {
  readonly items: readonly Record<string, unknown>[];
}

type Row = Record<string, unknown>;

const column = (title: string, get: (row: Row) => unknown): Column<Row> => ({ title, get });
const field = (title: string, name = title): Column<Row> => column(title, (row) => row[name]);

const MEMBER_COLUMNS = [
  field('id'),
  field('role'),
  field('voter'),
  { title: 'witness', get: (row: Row) => (row.witness === true ? true : null), isOptional: true },
  field('alive'),
  field('ready'),
  field('api'),
  field('raft'),
  field('match', 'matchIndex'),
  column('last seen', (row) => (typeof row.lagMs === 'number' ? `${duration(row.lagMs)} ago` : null)),
  column('drain', (row) => phaseOf(row.drain)),
  field('version'),
  {
    title: 'not ready because',
    get: (row: Row) => (row.reasons as string[] | undefined)?.join('; ') || null,
    isOptional: true,
  },
];

const HEALTH_COLUMNS = [
  field('pool'),
  field('backend'),
  field('verdict'),
  { title: 'state', get: (row: Row) => (row.state === 'enabled' ? null : (row.state ?? null)), isOptional: true },
  column('since', (row) => new Date(row.since as number | string).toISOString()),
  field('reason'),
  { title: 'here', get: (row: Row) => (row.avoidedHere === true ? 'avoided: no quorum' : null), isOptional: true },
  column('observers', (row) =>
    (row.observers as { node: string; ok: boolean }[]).map(({ node, ok }) => `${node} ${ok ? '✓' : '✗'}`).join('  '),
  ),
];

function phaseOf(drain: unknown): unknown {
  if (typeof drain !== 'object' || drain === null) return drain;
  const { phase, fence } = drain as { phase?: unknown; fence?: { healing: boolean } | null };
  if (fence === null || fence === undefined) return phase;
  return fence.healing ? 'healing' : 'fenced';
}

export function registerCluster(program: Command): void {
  program.addCommand(statusCommand());
  program.addCommand(
    apiCommand('leader', 'Show the current leader')
      .action(async (_options, command: Command) => {
        const { client, format } = apiContext(command);
        const leader = await client.get<Row>('/v1/leader');
        show(renderRecord(format, leader, Object.entries(leader)));
      })
      .addHelpText('after', examples('leader', 'leader --output json | jq -r .id')),
  );
  const list = (name: string, description: string, path: string, columns: readonly Column<Row>[]): void => {
    program.addCommand(
      apiCommand(name, description)
        .option('--local', 'show the local state of the queried node, without asking the leader')
        .action(async (options: { local?: boolean }, command: Command) => {
          const { client, format } = apiContext(command);
          const value = await client.get<Items>(options.local ? `${path}?consistency=local` : path);
          show(renderList(format, { value, rows: value.items, columns }));
        })
        .addHelpText('after', examples(name, `${name} --output json`)),
    );
  };
  list('members', 'List the nodes of the cluster', '/v1/members', MEMBER_COLUMNS);
  list('health', 'Show backend health and the check results from each node', '/v1/health', HEALTH_COLUMNS);
  program.addCommand(sessionsCommand());
}

interface StoreView {
  readonly name: string;
  readonly fault: string | null;
}

/** Returns the table row for an external log store, or no row if the nodes store the log themselves. */
function storeRow(store: StoreView | null | undefined): [string, unknown][] {
  return store ? [['log', store.fault === null ? `in ${store.name}` : `in ${store.name} (unavailable)`]] : [];
}

function statusCommand(): Command {
  return apiCommand('status', 'Show the state of a node and the cluster')
    .action(async (_options, command: Command) => {
      const { client, format } = apiContext(command);
      const status = await client.get<Row>('/v1/status');
      const members = await client.get<Items>('/v1/members?consistency=local');
      if (format !== 'table') return show(renderRecord(format, { ...status, members: members.items }, []));
      const node = status.node as Row;
      const leader = status.leader as Row | null;
      show(
        renderRecord(format, status, [
          ['node', `${node.id} (${node.version}, up ${duration(status.uptimeMs)})`],
          ['role', status.role],
          ['ready', status.ready === true ? true : `no: ${(status.reasons as string[]).join('; ')}`],
          ['leader', leader === null ? 'none' : `${leader.id} at ${leader.api}`],
          ['term', status.term],
          ['quorum', status.quorum],
          ...storeRow(status.store as StoreView | null | undefined),
          ['revision', status.revision],
          ['applied', `${status.appliedIndex} of ${status.commitIndex}`],
          ['stale', duration(status.staleMs)],
          ['digest', status.digest],
        ]),
      );
      const down = await describePoolsDown(client, await findPoolsDown(client));
      for (const warning of [...((status.warnings ?? []) as string[]), ...down])
        show(colors.yellow(`warning: ${warning}`));
      return show(`\n${renderList(format, { value: members, rows: members.items, columns: MEMBER_COLUMNS })}`);
    })
    .addHelpText('after', examples('status', 'status --server 127.0.0.1:7402', 'status --output json | jq .digest'));
}

/** Maximum page size of the API. */
const SESSIONS_MAX = 10_000;

function sessionsCommand(): Command {
  return apiCommand('sessions', 'List sticky sessions')
    .option('--pool <name>', 'show only sessions in this pool')
    .option('--limit <n>', 'maximum number of results', numberBetween(1, SESSIONS_MAX), 100)
    .option('--cursor <cursor>', 'cursor from the previous page of results')
    .action(async (options: { pool?: string; limit: number; cursor?: string }, command: Command) => {
      const { client, format } = apiContext(command);
      const query = new URLSearchParams({ limit: String(options.limit) });
      if (options.pool !== undefined) query.set('pool', options.pool);
      if (options.cursor !== undefined) query.set('cursor', options.cursor);
      const value = await client.get<Items>(`/v1/sessions?${query}`);
      const columns = [field('pool'), field('key'), field('backend'), field('expires', 'expiresAt'), field('revision')];
      show(renderList(format, { value, rows: value.items, columns }));
    })
    .addHelpText('after', examples('sessions --pool api', 'sessions --pool api --limit 1000 --output json'));
}
