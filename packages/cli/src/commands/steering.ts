/** `flotilla steering`: shows the holders of virtual addresses, the BGP sessions of all nodes, and DNS answers. */
import type { Command } from 'commander';
import type { BgpSession } from '@flotilla/shared';
import { type Column, renderList } from '../output/render.ts';
import { examples } from '../invocation.ts';
import { remark } from '../output/terminal.ts';
import { apiCommand, apiContext, show } from './api-command.ts';

interface Address {
  readonly name: string;
  readonly address: string;
  readonly mode: string;
  readonly holders: readonly string[];
  readonly since: number | null;
  readonly movingTo: string | null;
  readonly former: string | null;
  readonly reason: string;
}

interface Name {
  readonly name: string;
  readonly answers: readonly string[];
  readonly missing: readonly string[];
  /** Nodes of version 0.2.0 do not send the following fields. */
  readonly standby?: readonly string[];
  readonly reasons?: Readonly<Record<string, string>>;
  readonly records?: readonly { readonly type: string; readonly data: string }[];
}

interface Steering {
  readonly addresses: readonly Address[];
  readonly dns: readonly Name[];
  readonly nodes: readonly {
    readonly id: string;
    readonly reasons: readonly string[];
    readonly bgp: readonly BgpSession[];
  }[];
}

const COLUMNS: readonly Column<Address>[] = [
  { title: 'name', get: ({ name }) => name },
  { title: 'address', get: ({ address }) => address },
  { title: 'mode', get: ({ mode }) => mode },
  { title: 'held by', get: ({ holders }) => holders.join(', ') || 'no node' },
  { title: 'since', get: ({ since }) => (since === null ? null : new Date(since).toISOString()), isOptional: true },
  { title: 'moving to', get: ({ movingTo }) => movingTo, isOptional: true },
  { title: 'connections still on', get: ({ former }) => former, isOptional: true },
  { title: 'reason', get: ({ reason }) => reason },
];

const SESSION_COLUMNS: readonly Column<BgpSession & { readonly node: string }>[] = [
  { title: 'node', get: ({ node }) => node },
  { title: 'bgp neighbor', get: ({ neighbor }) => neighbor },
  { title: 'as', get: ({ asn }) => String(asn) },
  { title: 'session', get: ({ established }) => (established ? 'established' : 'down') },
  { title: 'since', get: ({ since }) => new Date(since).toISOString() },
  { title: 'reason', get: ({ reason }) => reason || null, isOptional: true },
];

const NAME_COLUMNS: readonly Column<Name>[] = [
  { title: 'dns name', get: ({ name }) => name },
  { title: 'answers', get: (name) => withReasons(name.answers, name) ?? 'nothing' },
  { title: 'records', get: recordsText, isOptional: true },
  { title: 'standby', get: ({ standby = [] }) => listed(standby), isOptional: true },
  { title: 'excluded', get: (name) => withReasons(name.missing, name), isOptional: true },
];

/** The table shortens long lists of backends and long TXT records. `--output json` shows everything. */
const LISTED_MAX_COUNT = 8;
const TEXT_MAX_CHARS = 40;

function listed(items: readonly string[]): string | null {
  const more = items.length > LISTED_MAX_COUNT ? ` and ${items.length - LISTED_MAX_COUNT} more` : '';
  return items.length === 0 ? null : items.slice(0, LISTED_MAX_COUNT).join(', ') + more;
}

function withReasons(ids: readonly string[], { reasons = {} }: Name): string | null {
  return listed(ids.map((id) => (Object.hasOwn(reasons, id) ? `${id} (${reasons[id]})` : id)));
}

function recordsText({ records = [] }: Name): string | null {
  const quoted = (text: string): string =>
    JSON.stringify(text.length > TEXT_MAX_CHARS ? `${text.slice(0, TEXT_MAX_CHARS)}…` : text);
  const texts = [...Map.groupBy(records, ({ type }) => type)].map(
    ([type, ofType]) => `${type} ${listed(ofType.map(({ data }) => (type === 'TXT' ? quoted(data) : data)))}`,
  );
  return texts.join('; ') || null;
}

export function registerSteering(program: Command): void {
  program.addCommand(
    apiCommand('steering', 'Show virtual addresses and their holders, BGP sessions and DNS answers')
      .option('--local', 'show the local state of the queried node, without asking the leader')
      .action(async (options: { local?: boolean }, command: Command) => {
        const { client, format } = apiContext(command);
        const value = await client.get<Steering>(options.local ? '/v1/steering?consistency=local' : '/v1/steering');
        const { addresses, dns } = value;
        const addressTable = renderList(format, { value, rows: addresses, columns: COLUMNS });
        if (format !== 'table') return show(addressTable);
        const sessions = value.nodes.flatMap(({ id, bgp }) => bgp.map((session) => ({ node: id, ...session })));
        const tables = [
          ...(addresses.length > 0 ? [addressTable] : []),
          ...(sessions.length > 0 ? [renderList(format, { value, rows: sessions, columns: SESSION_COLUMNS })] : []),
          ...(dns.length > 0 ? [renderList(format, { value, rows: dns, columns: NAME_COLUMNS })] : []),
        ];
        show(tables.map((table) => table.trimEnd()).join('\n\n') || addressTable);
        for (const { id, reasons } of value.nodes) for (const reason of reasons) remark(`${id}: ${reason}`);
      })
      .addHelpText('after', examples('steering', 'steering --output json')),
  );
}
