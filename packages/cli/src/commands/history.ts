/**
 * Who changed what, and when: `history` of the configuration, and `audit` of everything. Both by person and time.
 */
import type { Command } from 'commander';
import { examples, FLOTILLA } from '../invocation.ts';
import type { HistoryItem } from '../document/others.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import type { ConfigDiff } from '../output/diff.ts';
import { type Column, renderList, renderRecord, renderValue } from '../output/render.ts';
import { parseWhen } from '../output/when.ts';
import { apiCommand, apiContext, numberBetween, show, wholeNumber } from './api-command.ts';

export function registerHistory(program: Command): void {
  program.addCommand(historyCommand());
  program.addCommand(auditCommand());
}

interface JournalOptions {
  readonly by?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit?: number;
  readonly local?: boolean;
}

function journalCommand(name: string, description: string): Command {
  return apiCommand(name, description)
    .option('--by <name>', 'only changes by this person: name of the token, e.g. alice')
    .option('--since <time>', 'only changes since then, e.g. 2h, 7d or 2026-01-31T09:00Z', parseWhen)
    .option('--until <time>', 'only changes before then', parseWhen)
    .option('--limit <n>', 'maximum number of results (default: 100)', numberBetween(1, HISTORY_MAX_COUNT))
    .option('--local', 'show the local state of the queried node, without asking the leader');
}

function pathOf(path: string, { by, since, until, limit, local }: JournalOptions): string {
  const given = { author: by, since, until, limit, consistency: local === true ? 'local' : undefined };
  const query = Object.entries(given).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]]));
  return query.length === 0 ? path : `${path}?${new URLSearchParams(query)}`;
}

const time = (ms: number): string => new Date(ms).toISOString();

const HISTORY_COLUMNS: readonly Column<HistoryItem>[] = [
  { title: 'revision', of: (row) => row.revision },
  { title: 'at', of: (row) => time(row.at) },
  { title: 'who', of: (row) => row.author },
  { title: 'what', of: (row) => row.summary },
];

function historyCommand(): Command {
  return journalCommand('history', 'List configuration revisions, or show what one changed')
    .argument('[revision]', 'revision to show', wholeNumber)
    .action(async (revision: number | undefined, options: JournalOptions, command: Command) => {
      const { client, format } = apiContext(command);
      if (revision === undefined) {
        const value = await client.get<{ items: HistoryItem[] }>(pathOf('/v1/config/history', options));
        return show(renderList(format, { value, rows: value.items, columns: HISTORY_COLUMNS }));
      }
      const { local } = options;
      const one = await client.get<Partial<HistoryItem> & { readonly diff: ConfigDiff | null }>(
        pathOf(`/v1/config/history/${revision}`, local === undefined ? {} : { local }),
      );
      if (format !== 'table') return show(renderValue(format, one));
      const facts = [
        ['revision', revision],
        ['at', one.at === undefined ? null : time(one.at)],
        ['who', one.author],
        ['what', one.summary],
      ] as const;
      const { renderDiff } = await import('../output/diff.ts');
      const changes = one.diff === null ? 'its changes are no longer stored' : renderDiff(one.diff) || 'no changes';
      return show(
        `${renderRecord(format, one, facts)}\n\n${changes}\n\nThe whole configuration: ${FLOTILLA} get config --revision ${revision}`,
      );
    })
    .addHelpText('after', examples('history', 'history --by alice --since 2h', 'history 42'));
}

interface AuditItem {
  readonly index: number;
  readonly timeMs: number;
  readonly author: string;
  readonly source: string;
  readonly action: string;
  readonly target: string;
  readonly summary: string;
  readonly revision: number;
}

const AUDIT_COLUMNS: readonly Column<AuditItem>[] = [
  { title: 'index', of: (row) => row.index },
  { title: 'at', of: (row) => time(row.timeMs) },
  { title: 'who', of: (row) => row.author || null },
  { title: 'from', of: (row) => row.source || null },
  { title: 'action', of: (row) => row.action },
  { title: 'what', of: (row) => whatOf(row) },
  { title: 'revision', of: (row) => row.revision },
];

/** What was changed, where the summary does not name it. */
function whatOf({ target, summary }: AuditItem): string {
  return summary === '' || target === '' || summary.includes(target) ? summary || target : `${target}: ${summary}`;
}

function auditCommand(): Command {
  return journalCommand('audit', 'Show the audit trail: who changed what, and when')
    .action(async (options: JournalOptions, command: Command) => {
      const { client, format } = apiContext(command);
      const value = await client.get<{ items: AuditItem[] }>(pathOf('/v1/audit', options));
      show(renderList(format, { value, rows: value.items, columns: AUDIT_COLUMNS }));
    })
    .addHelpText(
      'after',
      examples('audit', 'audit --by alice --since 2026-01-31 --until 2026-02-01', 'audit --output json'),
    );
}
