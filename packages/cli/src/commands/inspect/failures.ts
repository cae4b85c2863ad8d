/** `flotilla failures`: recent failed requests, connections and attempts, on all nodes. */
import type { Command } from 'commander';
import { apiCommand, apiContext, numberBetween } from '../../command-base/index.ts';
import { examples } from '../../invocation.ts';
import { colors, describeRequest, remark, renderValue, show } from '../../output/index.ts';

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
      .option('--limit <n>', 'maximum number of results of each kind (default: 100)', numberBetween(1, 1_000))
      .action(async (requestId: string | undefined, options: Record<string, unknown>, command: Command) => {
        const { client, format } = apiContext(command);
        const query = new URLSearchParams(requestId === undefined ? {} : { requestId });
        for (const name of FILTERS) if (options[name] !== undefined) query.set(name, String(options[name]));
        const found = await client.get('GET /v1/failures', { query: query.toString() });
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
        examples('failures', 'failures 3f9a1c0b7d2e4a6800000a1c', 'failures --pool api --status 502'),
      ),
  );
}
