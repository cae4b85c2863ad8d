/** `flotilla steering`: shows the holders of virtual addresses, the BGP sessions of all nodes, and DNS answers. */
import { type Command, Option } from 'commander';
import {
  type AddressPlacement,
  type ApiResponse,
  type DnsNameStatus,
  EXIT,
  type RangeUsage,
  type SteeringNode,
} from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { LOCAL_READ } from '../../client/index.ts';
import { apiCommand, durationOption } from '../../command-base/index.ts';
import { type Column, compareIds, nodesText, type OutputFormat, remark, renderList, show } from '../../output/index.ts';
import { Deadline, poll } from '../../wait.ts';

const WAIT_DEFAULT_MS = 30_000;
/** Short, because a script may have to stop the previous owner of an address as soon as the cluster has it. */
const WAIT_POLL_MS = 100;

const COLUMNS: readonly Column<AddressPlacement>[] = [
  { title: 'name', get: ({ name }) => name },
  { title: 'address', get: ({ address }) => address },
  { title: 'mode', get: ({ mode }) => mode },
  { title: 'held by', get: ({ holders }) => nodesText(holders) },
  { title: 'since', get: ({ since }) => (since === null ? null : new Date(since).toISOString()), isOptional: true },
  { title: 'moving to', get: ({ movingTo }) => movingTo, isOptional: true },
  { title: 'connections still on', get: ({ former }) => former, isOptional: true },
  { title: 'reason', get: ({ reason }) => reason },
];

const RANGE_COLUMNS: readonly Column<RangeUsage>[] = [
  { title: 'range', get: ({ name }) => name },
  { title: 'first', get: ({ first }) => first },
  { title: 'last', get: ({ last }) => last },
  { title: 'allocated', get: ({ allocated }) => String(allocated.length) },
  { title: 'free', get: ({ free }) => String(free) },
];

const SESSION_COLUMNS: readonly Column<SteeringNode['bgp'][number] & { readonly node: string }>[] = [
  { title: 'node', get: ({ node }) => node },
  { title: 'bgp neighbor', get: ({ neighbor }) => neighbor },
  { title: 'as', get: ({ asn }) => String(asn) },
  { title: 'session', get: ({ established }) => (established ? 'established' : 'down') },
  { title: 'since', get: ({ since }) => new Date(since).toISOString() },
  { title: 'reason', get: ({ reason }) => reason || null, isOptional: true },
];

const NAME_COLUMNS: readonly Column<DnsNameStatus>[] = [
  { title: 'dns name', get: ({ name }) => name },
  { title: 'answers', get: (name) => withReasons(name.answers, name) ?? 'nothing' },
  { title: 'records', get: recordsText, isOptional: true },
  { title: 'standby', get: ({ standby }) => listed(standby), isOptional: true },
  { title: 'excluded', get: (name) => withReasons(name.missing, name), isOptional: true },
];

/** The table shortens long lists of backends and long TXT records. `--output json` shows everything. */
const LISTED_MAX_COUNT = 8;
const TEXT_MAX_CHARS = 40;

function listed(items: readonly string[]): string | null {
  const more = items.length > LISTED_MAX_COUNT ? ` and ${items.length - LISTED_MAX_COUNT} more` : '';
  return items.length === 0 ? null : items.slice(0, LISTED_MAX_COUNT).join(', ') + more;
}

function withReasons(ids: readonly string[], { reasons }: DnsNameStatus): string | null {
  return listed(ids.map((id) => (Object.hasOwn(reasons, id) ? `${id} (${reasons[id]})` : id)));
}

function recordsText({ records }: DnsNameStatus): string | null {
  const quoted = (text: string): string =>
    JSON.stringify(text.length > TEXT_MAX_CHARS ? `${text.slice(0, TEXT_MAX_CHARS)}…` : text);
  const texts = [...Map.groupBy(records, ({ type }) => type)].map(
    ([type, ofType]) => `${type} ${listed(ofType.map(({ data }) => (type === 'TXT' ? quoted(data) : data)))}`,
  );
  return texts.join('; ') || null;
}

function showSteering(format: OutputFormat, value: ApiResponse<'GET /v1/steering'>): void {
  const { addresses, ranges, dns } = value;
  const addressTable = renderList(format, { value, rows: addresses, columns: COLUMNS });
  if (format !== 'table') return show(addressTable);
  const sessions = value.nodes
    .toSorted(compareIds)
    .flatMap(({ id, bgp }) => bgp.map((session) => ({ node: id, ...session })));
  const tables = [
    ...(addresses.length > 0 ? [addressTable] : []),
    ...(ranges.length > 0 ? [renderList(format, { value, rows: ranges, columns: RANGE_COLUMNS })] : []),
    ...(sessions.length > 0 ? [renderList(format, { value, rows: sessions, columns: SESSION_COLUMNS })] : []),
    ...(dns.length > 0 ? [renderList(format, { value, rows: dns, columns: NAME_COLUMNS })] : []),
  ];
  show(tables.map((table) => table.trimEnd()).join('\n\n') || addressTable);
  for (const { id, reasons } of value.nodes) for (const reason of reasons) remark(`${id}: ${reason}`);
}

/** Returns what `--wait` still waits for, or null. */
function missingHolders(addresses: readonly AddressPlacement[]): string | null {
  if (addresses.length === 0) return 'the configuration has no virtual addresses';
  // A node keeps the lease of an address that it cannot serve if no other node can serve it either.
  const unheld = addresses.filter(({ holders, isUnserved }) => holders.length === 0 || isUnserved === true);
  return unheld.length === 0 ? null : `no node holds ${listed(unheld.map(({ address }) => address))}`;
}

interface SteeringOptions {
  readonly local?: boolean;
  readonly wait?: boolean;
  readonly timeout: number;
}

export function steeringCommand(): Command {
  return apiCommand('steering', 'Show virtual addresses and their holders, BGP sessions and DNS answers')
    .option('--local', 'show the local state of the queried node, without asking the leader')
    .addOption(
      new Option('--wait', 'wait until every virtual address has a holder; exits with 1 if one has none').conflicts(
        'local',
      ),
    )
    .addOption(durationOption('--timeout <time>', 'how long --wait may take', WAIT_DEFAULT_MS))
    .run(async ({ client, format }, options: SteeringOptions) => {
      const value = await poll(() => client.get('GET /v1/steering', { query: options.local ? LOCAL_READ : {} }), {
        until: ({ addresses }) => options.wait !== true || addresses.length === 0 || missingHolders(addresses) === null,
        everyMs: WAIT_POLL_MS,
        deadline: new Deadline(options.timeout),
      });
      showSteering(format, value);
      const missing = options.wait === true ? missingHolders(value.addresses) : null;
      if (missing !== null) throw new CliError(EXIT.failure, missing);
    })
    .examples('steering', 'steering --wait', 'steering --output json');
}
