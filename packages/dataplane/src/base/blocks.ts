/** The clients that `flotilla block` refuses on all listeners. */
import { BlockTable, type Network, sharedClockMs } from '@flotilla/shared';

/** The error reason for a blocked client. */
export const CLIENT_BLOCKED = 'client-blocked';

const GROUPS_COUNT = 8;
const DOT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const LETTER_A = 0x61;
const LOWER_CASE_BIT = 0x20;

const clockMs = (): number => sharedClockMs(performance.now());

export class Blocks {
  readonly #table: BlockTable;
  /** The addresses of the nodes, which no block affects, as their joined words. */
  readonly #exempt: ReadonlySet<string>;

  constructor(memory: SharedArrayBuffer, exempt: readonly string[]) {
    this.#table = new BlockTable(memory);
    this.#exempt = new Set(exempt.map((ip) => networkOf(ip).words.join()));
  }

  /** `ip` must be a valid address. */
  has(ip: string): boolean {
    const network = networkOf(ip);
    return this.#table.covering(network, clockMs) >= 0 && !this.#exempt.has(network.words.join());
  }
}

/** This runs for each request from a trusted proxy, so unlike `parseNetwork` it neither validates nor splits the text. */
function networkOf(ip: string): Network {
  if (!ip.includes(':')) return { words: [ipv4Word(ip, 0, ip.length)], prefixBits: 32 };
  const words = ipv6Words(ip, ip.includes('%') ? ip.indexOf('%') : ip.length);
  const isMapped = words[0] === 0 && words[1] === 0 && words[2] === 0xffff;
  return isMapped ? { words: [words[3] as number], prefixBits: 32 } : { words, prefixBits: 128 };
}

function ipv4Word(ip: string, start: number, end: number): number {
  let word = 0;
  let byte = 0;
  for (let at = start; at < end; at++) {
    const code = ip.charCodeAt(at);
    if (code === DOT) word = (word << 8) | byte;
    byte = code === DOT ? 0 : byte * 10 + code - ZERO;
  }
  return (word << 8) | byte;
}

function ipv6Words(ip: string, end: number): number[] {
  const groups = [0, 0, 0, 0, 0, 0, 0, 0];
  let count = 0;
  let gapAt = GROUPS_COUNT;
  for (let at = 0, start = 0, group = 0; at <= end; at++) {
    const code = at < end ? ip.charCodeAt(at) : COLON;
    if (code === DOT) {
      const word = ipv4Word(ip, start, end);
      groups[count++] = word >>> 16;
      groups[count++] = word & 0xffff;
      break;
    }
    if (code === COLON) {
      if (at > start) groups[count++] = group;
      else gapAt = count;
      start = at + 1;
      group = 0;
    } else group = (group << 4) | (code < COLON ? code - ZERO : (code | LOWER_CASE_BIT) - LETTER_A + 10);
  }
  const words = [0, 0, 0, 0];
  for (let nth = 0; nth < count; nth++) {
    const position = nth < gapAt ? nth : nth + GROUPS_COUNT - count;
    (words[position >> 1] as number) |= (groups[nth] as number) << (position % 2 === 0 ? 16 : 0);
  }
  return words;
}
