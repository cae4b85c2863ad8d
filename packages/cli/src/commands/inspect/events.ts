/** `flotilla events`: what has happened in a period of the past week. */
import type { Command } from 'commander';
import { type ApiResponse, type JournalEntry, oneLine } from '@flotilla/shared';
import { appOption, findAppName } from '../../apps/index.ts';
import {
  apiCommand,
  type ApiContext,
  numberBetween,
  periodOf,
  type PeriodOptions,
  showAddresses,
} from '../../command-base/index.ts';
import { colors, duration, localTime, paintSeverity, remark, renderValue, show } from '../../output/index.ts';

const SLACK_MS = 10_000;
const LABEL_WIDTH = 'critical'.length;
const TOPIC_NAMES: Readonly<Record<string, string>> = {
  cluster: 'nodes and the cluster',
  pools: 'problems of pools and sites',
  backends: 'problems of backends',
  checks: 'health checks',
};

interface Options extends PeriodOptions {
  readonly limit?: number;
  readonly app?: string;
}

export function eventsCommand(): Command {
  return apiCommand('events', 'List the events, problems and changes of the past week')
    .option('--since <time>', 'start of the period, e.g. 2h, 7d, 22:00 or 2026-01-31T09:00Z', '24h')
    .option('--until <time>', 'end of the period (default: now)')
    .option('--limit <n>', 'maximum number of results (default: 200)', numberBetween(1, 1_000))
    .addOption(appOption('show only what concerns this app'))
    .forOneApp('events --app NAME')
    .run(runEvents)
    .examples(
      'events --since 12h',
      'events --app shop',
      'events --since 22:00 --until 06:00',
      'events --since 7d --output json',
    )
    .notes('Times without a zone are in the zone of this machine. A date without a time is midnight in UTC.');
}

async function runEvents(context: ApiContext, options: Options): Promise<void> {
  const { client, format } = context;
  const period = periodOf(options);
  const app = options.app && (await findAppName(client, options.app));
  const query = { ...period, limit: options.limit, app };
  await showAddresses(context);
  const found = await client.get('GET /v1/journal', { query });
  if (format !== 'table') show(renderValue(format, found));
  else if (found.items.length > 0) show(found.items.map(lineOf).join('\n'));
  else remark(`nothing was recorded from ${localTime(period.since ?? 0)} to ${localTime(period.until ?? Date.now())}`);
  for (const gap of gapsOf(found, period.since ?? '')) remark(colors.yellow(oneLine(gap)));
}

function lineOf(entry: JournalEntry): string {
  const { time, kind, severity, summary, author } = entry;
  const label = (kind === 'problem' ? severity : kind).padEnd(LABEL_WIDTH);
  const note = kind === 'problem' ? ` (${lengthOf(entry)})` : author ? ` (by ${author})` : '';
  const text = kind === 'problem' ? summary.replace(/\.$/, '') : summary;
  return `${localTime(time)}  ${paintSeverity(severity, label)}  ${oneLine(text + note)}`;
}

function lengthOf({ time, endedAt, isOngoing }: JournalEntry): string {
  if (endedAt !== undefined) return `lasted ${duration(Math.max(0, Date.parse(endedAt) - Date.parse(time)))}`;
  return isOngoing ? 'ongoing' : 'its end was not recorded';
}

/** Describes what the list may lack. */
function gapsOf({ coverage, nodes, isTruncated }: ApiResponse<'GET /v1/journal'>, since: string): string[] {
  const starts = Map.groupBy(coverage, (part) => part.since);
  const shared = [...starts].find(([, parts]) => parts.length > 1)?.[0];
  const missing = Map.groupBy(
    nodes.filter(({ error }) => error !== null),
    ({ error }) => error,
  );
  return [
    // The slack covers the time between the request and the response, so that `--since 7d` counts as complete.
    ...[...starts]
      .filter(([start]) => Date.parse(start) > Date.parse(since) + SLACK_MS)
      .map(([start, parts]) => {
        const topics = parts.map(({ topic }) => TOPIC_NAMES[topic] ?? topic).join(', ');
        return `the record${start === shared ? '' : ` of ${topics}`} reaches back only to ${localTime(start)}`;
      }),
    ...[...missing].map(([error, group]) => `missing the record of ${group.map(({ id }) => id).join(', ')}: ${error}`),
    ...(isTruncated ? ['more entries match than are shown. Choose a shorter period, or raise --limit'] : []),
  ];
}
