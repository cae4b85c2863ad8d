/** `flotilla block`, `blocks` and `unblock`: refuse clients on all nodes for a time. */
import { isatty } from 'node:tty';
import { type Command, InvalidArgumentError } from 'commander';
import {
  type ApiResponse,
  type Block,
  BLOCK_BATCH_MAX_COUNT,
  BLOCK_MAX_MS,
  BLOCK_MIN_MS,
  BLOCK_REASON_MAX_CHARS,
  BLOCKS_MAX_COUNT,
  EXIT,
  networkText,
  parseNetwork,
} from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import {
  apiCommand,
  type ApiContext,
  duration,
  numberBetween,
  readWithLocalFallback,
} from '../../command-base/index.ts';
import { readDocument } from '../../document/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { FAILOVER } from '../../limits.ts';
import { remark, renderList, show, showDone, warn } from '../../output/index.ts';
import { type Confirmation, nodesText, reportUnconfirmed } from './confirmation.ts';

const ADDRESSES_HELP = 'IP addresses or networks; - reads them from standard input, one per line';
const PAGE_COUNT = 10_000;
const NAMED_MAX_COUNT = 3;

export function blockCommand(): Command {
  return apiCommand('block', 'Refuse addresses or networks on all nodes for a time')
    .argument('<address...>', ADDRESSES_HELP)
    .requiredOption(
      '--for <duration>',
      'how long, such as 30m or 7d; a bare number means seconds',
      duration({ minMs: BLOCK_MIN_MS, maxMs: BLOCK_MAX_MS, unitMs: 1_000 }),
    )
    .option('--reason <text>', 'note for the list and the audit trail', parseReason)
    .option('--force', "also block trusted proxies, Docker's gateway, and networks wider than /16 (IPv6: /32)")
    .run(block)
    .examples(
      'block 203.0.113.7 --for 1h',
      'block 2001:db8::/48 --for 7d --reason scraper',
      'block - --for 1d < list.txt',
    );
}

export function blocksCommand(): Command {
  return apiCommand('blocks', 'List blocked addresses and networks, newest first')
    .argument('[address]', 'only blocks that overlap this address or network')
    .option('--limit <n>', 'maximum number of blocks', numberBetween(1, BLOCKS_MAX_COUNT), 100)
    .option('--local', 'use the state of the queried node, without asking the leader')
    .run(listBlocks)
    .examples('blocks', 'blocks 203.0.113.7', 'blocks --limit 100000 --output json');
}

export function unblockCommand(): Command {
  return apiCommand('unblock', 'Lift blocks before they end')
    .argument('<address...>', ADDRESSES_HELP)
    .run(unblock)
    .examples('unblock 203.0.113.7');
}

async function block(
  { client, format }: ApiContext,
  texts: string[],
  options: { for: number; reason?: string; force?: boolean },
) {
  const { for: ttlMs, reason = '', force } = options;
  const addresses = readAddresses(texts);
  const results = await inBatches(addresses, 'blocked', async (batch) => {
    const call = { ...FAILOVER, query: force === true ? 'force=true' : '', body: { addresses: batch, ttlMs, reason } };
    return (await client.call('POST /v1/blocks', call)).body;
  });
  const { confirmed, unconfirmed } = lastConfirmation(results);
  const until = Math.min(...results.map((result) => result.until));
  const warnings = [...new Set(results.flatMap((result) => result.warnings))];
  const sentence = `blocked ${listText(addresses)} until ${timeText(until)}${nodesText(confirmed)}`;
  showDone(format, sentence, { addresses, until, confirmed, unconfirmed, warnings });
  for (const warning of warnings) warn(warning);
  reportUnconfirmed(unconfirmed);
}

async function unblock({ client, format }: ApiContext, texts: string[]) {
  const results = await inBatches(readAddresses(texts), 'unblocked', async (addresses) => {
    return (await client.call('POST /v1/blocks/lift', { ...FAILOVER, body: { addresses } })).body;
  });
  const { confirmed, unconfirmed } = lastConfirmation(results);
  const lifted = results.flatMap((result) => result.lifted);
  const missing = results.flatMap((result) => result.missing);
  // A later batch may have lifted the wider block.
  const gone = new Set(lifted);
  const covered = results.flatMap((result) => result.covered).filter(({ by }) => !gone.has(by.address));
  const lines = [
    ...(lifted.length > 0 ? [`lifted the block of ${listText(lifted)}${nodesText(confirmed)}`] : []),
    ...(missing.length > 0 ? [`found no block of exactly ${listText(missing)}`] : []),
  ];
  showDone(format, lines.join('\n'), { lifted, missing, covered, confirmed, unconfirmed });
  for (const [wider, items] of Map.groupBy(covered, ({ by }) => by.address))
    warn(`the block of ${wider} still covers ${listText(items.map(({ address }) => address))}`);
  reportUnconfirmed(unconfirmed);
  if (covered.length > 0)
    throw new CliError(
      EXIT.failure,
      `still blocked; to change that, run ${FLOTILLA} unblock ${covered[0]?.by.address}`,
    );
}

async function listBlocks(
  { client, format }: ApiContext,
  address: string | undefined,
  options: { limit: number; local?: boolean },
) {
  const query = new URLSearchParams(address === undefined ? {} : { address: canonical(address) });
  const items: Block[] = [];
  let page: ApiResponse<'GET /v1/blocks'> | undefined;
  do {
    query.set('limit', String(Math.min(PAGE_COUNT, options.limit - items.length)));
    if (page?.next) query.set('after', page.next);
    page = await readWithLocalFallback(
      (call) => client.call('GET /v1/blocks', call),
      query.toString(),
      options.local === true,
    );
    items.push(...page.items);
  } while (page.next !== null && items.length < options.limit);
  const { totalCount } = page;
  show(renderList(format, { value: { items, totalCount }, rows: items, columns: COLUMNS }));
  if (page.next !== null) remark(`${items.length} of ${totalCount} blocks; raise --limit, or give an address`);
}

const COLUMNS = [
  { title: 'address', get: (row: Block) => row.address },
  { title: 'until', get: (row: Block) => timeText(row.until) },
  { title: 'by', get: (row: Block) => row.author || null },
  { title: 'reason', get: (row: Block) => row.reason || null },
];

/** Validates all addresses before the first is sent. In standard input, `#` and `;` start comments, as in common lists. */
function readAddresses(texts: readonly string[]): string[] {
  if (texts.includes('-') && isatty(0))
    throw new CliError(EXIT.usage, 'redirect standard input, or name the addresses');
  const fromInput = () =>
    readDocument('-')
      .replaceAll(/[#;].*/g, '')
      .match(/\S+/g) ?? [];
  const addresses = new Set(texts.flatMap((text) => (text === '-' ? fromInput() : text)).map(canonical));
  if (addresses.size === 0) throw new CliError(EXIT.usage, 'standard input has no addresses');
  if (addresses.size > BLOCKS_MAX_COUNT)
    throw new CliError(EXIT.usage, `${addresses.size} addresses exceed the limit of ${BLOCKS_MAX_COUNT} blocks`);
  return [...addresses];
}

function canonical(text: string): string {
  const network = parseNetwork(text);
  if (network !== null) return networkText(network);
  throw new CliError(EXIT.usage, `${JSON.stringify(text)} is not an IP address or a network such as 203.0.113.0/24`);
}

function parseReason(text: string): string {
  if (text.length <= BLOCK_REASON_MAX_CHARS) return text;
  throw new InvalidArgumentError(`must have at most ${BLOCK_REASON_MAX_CHARS} characters`);
}

async function inBatches<T>(addresses: readonly string[], done: string, send: (batch: string[]) => Promise<T>) {
  const results: T[] = [];
  for (let at = 0; at < addresses.length; at += BLOCK_BATCH_MAX_COUNT) {
    try {
      results.push(await send(addresses.slice(at, at + BLOCK_BATCH_MAX_COUNT)));
    } catch (error) {
      if (at > 0) warn(`the first ${at} addresses were ${done}; the error concerns the others`);
      throw error;
    }
  }
  return results;
}

/** Nodes apply the log in order, so one that has confirmed the last batch has them all. */
function lastConfirmation(results: readonly Confirmation[]): Confirmation {
  return results.at(-1) ?? { confirmed: [], unconfirmed: [] };
}

const timeText = (ms: number): string => new Date(ms).toISOString().replace('.000', '');
const listText = (addresses: readonly string[]): string =>
  addresses.length > NAMED_MAX_COUNT ? `${addresses.length} addresses and networks` : addresses.join(', ');
