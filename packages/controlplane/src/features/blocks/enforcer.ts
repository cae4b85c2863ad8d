/**
 * Keeps the table that the proxy threads read in step with the replicated blocks. A change writes only its own slots,
 * which affects new connections and requests at once. A message then makes the threads close what is already open.
 */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  BlockTable,
  type Network,
  networkText,
  parseNetwork,
  PROXY_THREADS_MAX,
  sharedClockMs,
  widenNetwork,
} from '@flotilla/shared';
import type { Member } from '../../node/member.ts';
import type { Changes } from '../../state-machine/index.ts';
import { NodeAddresses } from './node-addresses.ts';

/** Each message makes every proxy thread check all its connections. */
const POST_EVERY_MS = 100;
const NODE_ADDRESSES_EVERY_MS = 60_000;
const APPLIED_POLL_MS = 5;

const clockMs = (): number => sharedClockMs(performance.now());

export class Enforcer {
  readonly #member: Member;
  readonly #nodes = new NodeAddresses();
  /** Null while nothing is blocked. */
  #table: BlockTable | null = null;
  #exempt: readonly string[] = [];
  /** False while the log is replayed. The threads then keep the table of the previous control thread. */
  #isLoaded = false;
  #logTimeMs = 0;
  /** Counts the changes. Each thread stores the last count that it has handled in `#handled`. */
  #serial = 0;
  #postedSerial = 0;
  readonly #handled = new Int32Array(new SharedArrayBuffer(PROXY_THREADS_MAX * Int32Array.BYTES_PER_ELEMENT));
  #pause: NodeJS.Timeout | null = null;
  #resolving = { startedMs: -Infinity, done: Promise.resolve() };

  constructor(member: Member) {
    this.#member = member;
  }

  /** Must precede the first routing snapshot, so that no listener accepts a blocked client after a restart. */
  start(): void {
    if (this.#isLoaded) return;
    this.#isLoaded = true;
    this.reload();
  }

  reload(): void {
    if (!this.#isLoaded) return;
    const { host, tasks } = this.#member;
    const { blocks, meta } = host.state;
    this.#table = null;
    if (blocks.size > 0) {
      this.#table = BlockTable.allocate(blocks.size, randomInt(2 ** 31));
      this.#logTimeMs = meta.logTimeMs;
      // The log time on disk is as old as the last stop, so the wall clock stands in until the node hears from a leader.
      this.#table.clockOffsetMs = Math.max(meta.logTimeMs, tasks.caughtUp ? 0 : Date.now()) - clockMs();
      for (const address of blocks.keys()) this.#write(address);
      this.#exempt = [...this.#nodes.list(host.state).keys()];
    }
    this.#changed();
  }

  follow({ notices, members, config }: Changes): void {
    if (!this.#isLoaded) return;
    const isEmpty = this.#member.host.state.blocks.size === 0;
    if (isEmpty !== (this.#table === null)) return this.reload();
    if (this.#table === null) return;
    this.#followClock(this.#table);
    if (members.length > 0) this.#resolving.startedMs = -Infinity;
    if (members.length > 0 || config) this.#updateExempt();
    if (notices.blocks === undefined) return;
    for (const addresses of notices.blocks) for (const address of addresses) this.#write(address);
    this.#changed();
  }

  /** Host names and network interfaces change without an entry in the log. */
  poll(): void {
    if (this.#table !== null) void this.resolveNodes();
  }

  /** Looks up the host names of the members, unless that was done recently. */
  resolveNodes(): Promise<void> {
    const startedMs = performance.now();
    if (startedMs - this.#resolving.startedMs >= NODE_ADDRESSES_EVERY_MS) {
      const done = this.#nodes.resolveNames(this.#member.host.state).then(() => this.#updateExempt());
      this.#resolving = { startedMs, done };
    }
    return this.#resolving.done;
  }

  /** The owner of each address that no block affects. */
  nodeAddresses(): Map<string, string> {
    return this.#nodes.list(this.#member.host.state);
  }

  /** The current log time, which also advances without a quorum. */
  get nowMs(): number {
    return this.#table === null ? this.#member.host.state.meta.logTimeMs : clockMs() + this.#table.clockOffsetMs;
  }

  /** Returns the key of a block that is in force for the whole network, or null. */
  covering(network: Network): string | null {
    if (this.#table === null || this.#exempt.includes(networkText(network))) return null;
    const prefixBits = this.#table.covering(network, clockMs);
    return prefixBits < 0 ? null : networkText(widenNetwork(network, prefixBits));
  }

  /** Resolves to true once all proxy threads enforce the blocks as of the log entry `index`. */
  async whenApplied(index: number, timeoutMs: number): Promise<boolean> {
    const { host, options } = this.#member;
    const endMs = performance.now() + timeoutMs;
    let wanted = Infinity;
    for (;;) {
      if (this.#isLoaded && host.state.meta.index >= index) wanted = Math.min(wanted, this.#serial);
      const isHandled = options.publisher.threads.every(({ id }) => Atomics.load(this.#handled, id) >= wanted);
      if (wanted < Infinity && isHandled) return true;
      if (performance.now() >= endMs) return false;
      await sleep(APPLIED_POLL_MS);
    }
  }

  close(): void {
    this.#isLoaded = false;
    if (this.#pause !== null) clearTimeout(this.#pause);
  }

  #write(address: string): void {
    const { blocks, meta } = this.#member.host.state;
    const network = parseNetwork(address);
    if (network === null || this.#table === null) return;
    while (!this.#table.set(network, blocks.get(address)?.untilMs ?? 0)) this.#table = this.#table.copy(meta.logTimeMs);
  }

  /** Entries that arrive late, as after a restart or a partition, must not revive blocks that have ended. */
  #followClock(table: BlockTable): void {
    const { host, tasks } = this.#member;
    const { logTimeMs } = host.state.meta;
    if (logTimeMs === this.#logTimeMs) return;
    this.#logTimeMs = logTimeMs;
    const offsetMs = logTimeMs - clockMs();
    const isCurrent = tasks.caughtUp && host.state.meta.index >= host.status().commit;
    if (isCurrent || offsetMs > table.clockOffsetMs) table.clockOffsetMs = offsetMs;
  }

  #updateExempt(): void {
    if (this.#table === null || !this.#isLoaded) return;
    const exempt = [...this.nodeAddresses().keys()];
    if (isDeepStrictEqual(exempt, this.#exempt)) return;
    this.#exempt = exempt;
    this.#changed();
  }

  #changed(): void {
    this.#serial++;
    if (this.#pause === null) this.#post();
  }

  #post(): void {
    this.#pause = null;
    if (this.#postedSerial === this.#serial) return;
    const serial = (this.#postedSerial = this.#serial);
    const memory = this.#table?.memory ?? null;
    const exempt = memory === null ? [] : this.#exempt;
    this.#member.options.publisher.retain({ type: 'blocks', memory, exempt, serial, handled: this.#handled });
    if (memory !== null) this.#pause = setTimeout(() => this.#post(), POST_EVERY_MS);
  }
}
