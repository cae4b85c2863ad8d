/** Reads and writes the kernel's flow table with `nft`. */
import { runNft, runNftScript } from '../system/nft.ts';
import { FLOWS_BATCH_COUNT, LIST_MAX_MS, LOAD_MAX_MS } from './limits.ts';
import { type Flow, flowKey, type Flows, LIFE_PARTS, parseFlowKey } from './flow-table.ts';

export interface FlowMap {
  readonly table: string;
  readonly name: string;
  /** If true, the keys hold a 4-byte hash of the IPv6 address. */
  readonly isV6: boolean;
  readonly idleMs: number;
}

const ELEMENT = /([0-9a-fx.]+) \. (\d+) \. ([\w:]+)(?: timeout \w+)? expires (\w+) : (0x[0-9a-f]+)/g;
const UNIT_MS: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

/** Returns all entries of a flow table, or null if `nft` fails. */
export async function listFlows({ table, name, idleMs }: FlowMap): Promise<Flows | null> {
  const flows = new Map<bigint, Flow>();
  let rest = '';
  const read = (text: string): void => {
    const end = text.lastIndexOf('\n') + 1;
    const lines = rest + text.slice(0, end);
    rest = end === 0 ? rest + text : text.slice(end);
    if (end === 0) return;
    for (const [, address = '', port, destination = '', life = '', mark] of lines.matchAll(ELEMENT)) {
      const part = Math.min(LIFE_PARTS, Math.round((durationMs(life) / idleMs) * LIFE_PARTS));
      flows.set(flowKey(numberOf(address), Number(port), numberOf(destination)), {
        slot: Number(mark) % 0x1_0000,
        life: part,
      });
    }
  };
  const error = await runNft(['list', 'map', 'netdev', table, name], { onOutput: read, timeoutMs: LIST_MAX_MS });
  return error === null ? flows : null;
}

/** Writes `flows`, replacing the entries that are in `known`. Returns false on failure, such as a concurrent change. */
export async function putFlows(map: FlowMap, flows: Flows, known: Flows): Promise<boolean> {
  const all = [...flows];
  for (let at = 0; at < all.length; at += FLOWS_BATCH_COUNT) {
    const batch = all.slice(at, at + FLOWS_BATCH_COUNT);
    const existing = batch.filter(([key]) => known.has(key));
    const target = `element netdev ${map.table} ${map.name}`;
    const deletion =
      existing.length === 0 ? '' : `delete ${target} { ${existing.map(([key]) => keyText(map, key)).join(', ')} }\n`;
    const rules = `${deletion}add ${target} { ${batch.map((entry) => elementText(map, entry)).join(', ')} }\n`;
    if ((await runNftScript(rules, LOAD_MAX_MS)) !== null) return false;
  }
  return true;
}

function keyText({ isV6 }: FlowMap, key: bigint): string {
  const { address, port, destination } = parseFlowKey(key);
  const bytes = [24, 16, 8, 0].map((shift) => (address >>> shift) & 0xff);
  return `${isV6 ? address : bytes.join('.')} . ${port} . ${destination}`;
}

function elementText(map: FlowMap, [key, { slot, life }]: readonly [bigint, Flow]): string {
  const wholeS = Math.max(1, Math.ceil(map.idleMs / 1_000));
  const leftS = Math.max(1, Math.round((wholeS * life) / LIFE_PARTS));
  return `${keyText(map, key)} timeout ${wholeS}s expires ${leftS}s : ${slot}`;
}

/** Parses a mark, an IPv4 address, or a class ID, which `nft` prints as two hexadecimal halves or as `none`. */
function numberOf(address: string): number {
  if (address === 'none') return 0;
  if (address.includes(':')) return address.split(':').reduce((sum, half) => sum * 0x1_0000 + Number(`0x${half}`), 0);
  if (!address.includes('.')) return Number(address);
  return address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
}

function durationMs(text: string): number {
  let sum = 0;
  for (const [, count, unit = ''] of text.matchAll(/(\d+)(ms|[dhms])/g)) sum += Number(count) * (UNIT_MS[unit] ?? 0);
  return sum;
}
