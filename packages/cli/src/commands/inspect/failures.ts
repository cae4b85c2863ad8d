/** `flotilla failures`: recent failed requests, connections and attempts, on all nodes. */
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { ApiError } from '../../client/index.ts';
import { apiCommand, apiContext, numberBetween, periodOf } from '../../command-base/index.ts';
import { examples } from '../../invocation.ts';
import { colors, describeRequest, localTime, remark, renderValue, show } from '../../output/index.ts';

const FILTERS = ['client', 'host', 'path', 'pool', 'backend', 'status', 'limit'] as const;

export function registerFailures(program: Command): void {
  program.addCommand(
    apiCommand('failures', 'Search recent failed requests and connections, on all nodes')
      .argument('[request-id]', 'X-Request-Id of the request or its response')
      .option('--client <address>', 'filter by client IP address')
      .option('--host <host>', 'filter by Host header')
      .option('--path <prefix>', 'filter by path prefix')
      .option('--pool <name>', 'filter by pool')
      .option('--backend <id>', 'filter by backend')
      .option('--status <code>', 'filter by status code', numberBetween(500, 999))
      .option('--since <time>', 'show only failures since this time, e.g. 10m, 22:00 or 2026-01-31T09:00Z')
      .option('--until <time>', 'show only failures before this time')
      .option('--limit <n>', 'maximum number of results of each kind (default: 100)', numberBetween(1, 1_000))
      .action(async (requestId: string | undefined, options: Record<string, unknown>, command: Command) => {
        const { client, format } = apiContext(command);
        const query = new URLSearchParams(requestId === undefined ? {} : { requestId });
        for (const name of FILTERS) if (options[name] !== undefined) query.set(name, String(options[name]));
        const { since, until } = periodOf(options);
        if (since !== undefined) query.set('since', since);
        if (until !== undefined) query.set('until', until);
        const found = await client.get('GET /v1/failures', { query: query.toString() }).catch(explainRefusal);
        if (since !== undefined && since < found.since)
          remark(colors.yellow(`failures before ${localTime(found.since)} may no longer be stored`));
        for (const { id, error } of found.nodes)
          if (error !== null) remark(colors.yellow(`${id} was not searched: ${error}`));
        if (format !== 'table') return show(renderValue(format, found));
        const { items, connections = [], retried = [] } = found;
        // What clients saw comes last, so that it stays on the screen.
        const lists = [retried, connections, items].filter((list) => list.length > 0);
        if (lists.length === 0) return remark('none found; each node keeps its last 10,000 failures until it restarts');
        return show(lists.map((list) => list.toReversed().map(describeRequest).join('\n')).join('\n\n'));
      })
      .addHelpText(
        'after',
        examples(
          'failures',
          'failures 3f9a1c0b7d2e4a6800000a1c',
          'failures --pool api --status 502',
          'failures --since 22:00 --until 22:30',
        ),
      ),
  );
}

function explainRefusal(error: unknown): never {
  if (error instanceof ApiError && error.status === 400 && /\b(since|until)\b/.test(error.message))
    throw new CliError(EXIT.failure, "this node's version cannot filter by time. Use an upgraded node with --server");
  throw error;
}
