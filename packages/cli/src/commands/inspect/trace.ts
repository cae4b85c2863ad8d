/**
 * `flotilla trace`: shows matching requests from all nodes in real time, for a limited period. The results can be read
 * through any node until newer traces replace them.
 */
import { type Command, InvalidArgumentError } from 'commander';
import { EXIT, type Trace } from '@flotilla/shared';
import { appOption, findApp } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, LOCAL_READ } from '../../client/index.ts';
import { apiCommand, durationOption, showAddresses } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { TRACE_POLL_MS } from '../../limits.ts';
import {
  colors,
  describeRequest,
  type OutputFormat,
  remark,
  renderList,
  show,
  showDone,
  showStep,
} from '../../output/index.ts';
import { poll, untilInterrupted } from '../../wait.ts';

const DURATION_DEFAULT_MS = 300_000;
const DURATION_RANGE = { minMs: 1_000, maxMs: 3_600_000 };
const ID = /^[0-9a-f]{8}$/;

interface Options {
  readonly app?: string;
  readonly client?: string;
  readonly path?: string;
  readonly requestId?: string;
  readonly duration: number;
  readonly detach?: boolean;
  readonly end?: boolean;
}

export function traceCommand(): Command {
  return apiCommand('trace', 'Show live requests on all nodes that match an app, client, path or request id')
    .argument('[id]', 'id of an existing trace, to show its results', traceId)
    .addOption(appOption('filter by app'))
    .option('--client <address>', 'filter by client IP address or CIDR range')
    .option('--path <prefix>', 'filter by path prefix')
    .option('--request-id <id>', 'filter by the X-Request-Id that the client sends')
    .addOption(
      durationOption('--duration <time>', 'how long the trace runs, up to 1h', DURATION_DEFAULT_MS, DURATION_RANGE),
    )
    .option('--detach', 'start the trace and exit')
    .option('--end', 'end the trace with the given id')
    .run(async (context, id: string | undefined, options: Options) => {
      const { client, format } = context;
      await showAddresses(context);
      if (id === undefined) return startOrList(client, format, options);
      if (options.end === true) return showDone(format, `ended ${id}`, await end(client, id));
      return void (await print(client, format, id, new Map()));
    })
    .examples(
      'trace --client 203.0.113.7',
      'trace --app shop',
      'trace --path /checkout --duration 30m --detach',
      'trace                      list traces',
      'trace 5f0c2a91             show the results of a trace',
    );
}

function traceId(text: string): string {
  if (!ID.test(text)) throw new InvalidArgumentError('must be the id of a trace, such as 5f0c2a91');
  return text;
}

async function startOrList(client: ApiClient, format: OutputFormat, options: Options): Promise<void> {
  const { client: address = null, path = null, requestId = null, detach, end: ends } = options;
  if (ends === true) throw new CliError(EXIT.usage, `--end needs a trace id; to list traces, run: ${FLOTILLA} trace`);
  const app = options.app && (await findApp(client, options.app, LOCAL_READ)).name;
  if (app === undefined && address === null && path === null && requestId === null) return list(client, format);
  const filter = { client: address, path, requestId, seconds: Math.ceil(options.duration / 1_000) };
  const { body: trace } = await client.call('POST /v1/traces', { query: { app }, body: filter });
  for (const { id, error } of trace.nodes) if (error !== null) remark(colors.yellow(`cannot trace on ${id}: ${error}`));
  if (detach === true)
    return showDone(format, `tracing until ${trace.until}; to read it: ${FLOTILLA} trace ${trace.id}`, trace);
  remark(colors.dim(`tracing until ${trace.until} or Ctrl-C; to read it later: ${FLOTILLA} trace ${trace.id}`));
  await follow(client, format, trace.id);
}

async function list(client: ApiClient, format: OutputFormat): Promise<void> {
  const body = await client.get('GET /v1/traces');
  const columns = [
    { title: 'id', get: ({ id }: Trace) => id },
    { title: 'apps', get: ({ apps }: Trace) => apps ?? null, isOptional: true },
    { title: 'client', get: ({ client: address }: Trace) => address ?? 'any' },
    { title: 'path', get: ({ path }: Trace) => path ?? 'any' },
    { title: 'request id', get: ({ requestId }: Trace) => requestId ?? 'any' },
    { title: 'until', get: ({ until, active }: Trace) => (active ? until : `${until} (ended)`) },
  ];
  show(renderList(format, { value: body, rows: body.items, columns }));
}

async function follow(client: ApiClient, format: OutputFormat, id: string): Promise<void> {
  const signal = untilInterrupted();
  const known = new Map<string, number>();
  const printNew = async (): Promise<{ readonly isOver: boolean }> => {
    const isStopped = signal.aborted;
    if (isStopped) await end(client, id);
    const { active } = await print(client, format, id, known);
    return { isOver: isStopped || !active };
  };
  await poll(printNew, { until: ({ isOver }) => isOver, everyMs: TRACE_POLL_MS, signal });
}

const end = async (client: ApiClient, id: string): Promise<Trace> =>
  (await client.call('POST /v1/traces/:id/end', { params: { id }, body: {} })).body;

/** Prints the requests not seen yet. `known` maps each node to the number of its last printed request. */
async function print(client: ApiClient, format: OutputFormat, id: string, known: Map<string, number>): Promise<Trace> {
  const after = [...known].map(([node, number]) => `${node}:${number}`).join(',');
  const found = await client.get('GET /v1/traces/:id', { params: { id }, query: after === '' ? {} : { after } });
  for (const line of found.items) {
    known.set(line.node, Math.max(line.number, known.get(line.node) ?? 0));
    showStep(format, describeRequest(line), line);
  }
  return found;
}
