/**
 * `flotilla history` lists configuration revisions and `flotilla audit` lists all changes. Both filter by author and
 * time.
 */
import type { Command } from 'commander';
import { type AuditEntry, EXIT, type RevisionSummary } from '@flotilla/shared';
import { appOption, findApp, findAppName } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, joinQueries, LOCAL_READ, type Query } from '../../client/index.ts';
import { apiCommand, numberBetween, parseWhen, wholeNumber } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { HISTORY_MAX_COUNT } from '../../limits.ts';
import { type Column, renderList, renderRecord, renderValue, show } from '../../output/index.ts';

interface JournalOptions {
  readonly by?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit?: number;
  readonly local?: boolean;
}

function journalCommand(name: string, description: string) {
  return apiCommand(name, description)
    .option('--by <name>', 'show only changes made with this token name, e.g. alice')
    .option('--since <time>', 'show only changes since this time, e.g. 2h, 7d or 2026-01-31T09:00Z', parseWhen)
    .option('--until <time>', 'show only changes before this time', parseWhen)
    .option('--limit <n>', 'maximum number of results (default: 100)', numberBetween(1, HISTORY_MAX_COUNT))
    .option('--local', 'show the local state of the queried node, without asking the leader');
}

function queryOf({ by, since, until, limit, local }: JournalOptions): Query {
  return { author: by, since, until, limit, consistency: local === true ? 'local' : undefined };
}

const time = (ms: number): string => new Date(ms).toISOString();

const HISTORY_COLUMNS: readonly Column<RevisionSummary>[] = [
  { title: 'revision', get: (row) => row.revision },
  { title: 'at', get: (row) => time(row.at) },
  { title: 'who', get: (row) => row.author },
  { title: 'state', get: (row) => (row.isDiscarded === true ? 'discarded' : null), isOptional: true },
  { title: 'what', get: (row) => row.summary },
];

/** Tells an app from a revision, so that a mistyped number remains a usage error. */
export const STARTS_LIKE_APP = /^[a-z]/i;

async function readHistory(client: ApiClient, target: string | undefined, options: JournalOptions) {
  const app = target === undefined ? undefined : await findAppName(client, target, readingOf(options));
  const history = await client.get('GET /v1/config/history', { query: joinQueries(queryOf(options), { app }) });
  const isFiltered = (options.by ?? options.since ?? options.until) !== undefined;
  // This reports a name that no app has.
  if (app !== undefined && history.items.length === 0 && !isFiltered) await findApp(client, app, readingOf(options));
  return history;
}

const readingOf = ({ local }: JournalOptions): Query => (local === true ? LOCAL_READ : {});

export function historyCommand(): Command {
  return journalCommand('history', 'List configuration revisions, or show the changes in one revision')
    .argument('[revision]', 'revision to show; or the name or host of an app, to list its versions')
    .addOption(appOption('list only the versions of this app, which may have been deleted'))
    .run(
      async ({ client, format }, target: string | undefined, options: JournalOptions & { readonly app?: string }) => {
        if (target !== undefined && options.app !== undefined)
          throw new CliError(EXIT.usage, '--app lists versions, so it takes no argument; omit one of the two');
        if (target === undefined || STARTS_LIKE_APP.test(target)) {
          const value = await readHistory(client, target ?? options.app, options);
          return show(renderList(format, { value, rows: value.items, columns: HISTORY_COLUMNS }));
        }
        const revision = wholeNumber(target);
        const details = await client.get('GET /v1/config/history/:revision', {
          params: { revision },
          query: readingOf(options),
        });
        if (format !== 'table') return show(renderValue(format, details));
        const fields = [
          ['revision', revision],
          ['at', details.at === undefined ? null : time(details.at)],
          ['who', details.author],
          ['what', details.summary],
        ] as const;
        const { renderDiff } = await import('../../output/diff.ts');
        const changes =
          details.diff === null
            ? 'the changes in this revision are no longer stored'
            : renderDiff(details.diff) || 'no changes';
        return show(
          `${renderRecord(format, details, fields)}\n\n${changes}\n\nTo see the full configuration: ${FLOTILLA} get config --revision ${revision}`,
        );
      },
    )
    .examples('history', 'history --by alice --since 2h', 'history 42', 'history --app shop');
}

const AUDIT_COLUMNS: readonly Column<AuditEntry>[] = [
  { title: 'index', get: (row) => row.index },
  { title: 'at', get: (row) => time(row.timeMs) },
  { title: 'who', get: (row) => row.author || null },
  { title: 'from', get: (row) => row.source || null },
  { title: 'action', get: (row) => row.action },
  { title: 'what', get: (row) => describeChange(row) },
  { title: 'revision', get: (row) => row.revision },
];

/** Returns the summary, prefixed with the target unless the summary already mentions it. */
function describeChange({ target, summary }: AuditEntry): string {
  return summary === '' || target === '' || summary.includes(target) ? summary || target : `${target}: ${summary}`;
}

export function auditCommand(): Command {
  return journalCommand('audit', 'Show the audit trail: who changed what, and when')
    .run(async ({ client, format }, options: JournalOptions) => {
      const value = await client.get('GET /v1/audit', { query: queryOf(options) });
      show(renderList(format, { value, rows: value.items, columns: AUDIT_COLUMNS }));
    })
    .examples('audit', 'audit --by alice --since 2026-01-31 --until 2026-02-01', 'audit --output json');
}
