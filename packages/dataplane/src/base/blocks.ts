/** The clients that `flotilla block` refuses on all listeners. */
import { addressBytes, BlockTable, type Network, sharedClockMs } from '@flotilla/shared';

/** The error reason for a blocked client. */
export const CLIENT_BLOCKED = 'client-blocked';

const MAPPED_PREFIX = '::ffff:';
const DOT = 0x2e;
const ZERO = 0x30;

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

/** Unlike `parseNetwork`, this does not validate, and needs no buffer for IPv4, because it runs for each request. */
function networkOf(ip: string): Network {
  if (!ip.includes(':')) return ipv4Network(ip, 0);
  if (ip.startsWith(MAPPED_PREFIX) && !ip.includes(':', MAPPED_PREFIX.length) && ip.includes('.'))
    return ipv4Network(ip, MAPPED_PREFIX.length);
  const bytes = addressBytes(ip);
  const words = [bytes.readInt32BE(0), bytes.readInt32BE(4), bytes.readInt32BE(8), bytes.readInt32BE(12)];
  const isMapped = words[0] === 0 && words[1] === 0 && words[2] === 0xffff;
  return isMapped ? { words: words.slice(3), prefixBits: 32 } : { words, prefixBits: 128 };
}

function ipv4Network(ip: string, start: number): Network {
  let word = 0;
  let byte = 0;
  for (let at = start; at < ip.length; at++) {
    const code = ip.charCodeAt(at);
    if (code === DOT) word = (word << 8) | byte;
    byte = code === DOT ? 0 : byte * 10 + code - ZERO;
  }
  return { words: [(word << 8) | byte], prefixBits: 32 };
}
