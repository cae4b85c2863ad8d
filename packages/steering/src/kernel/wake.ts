/**
 * Ends the TCP connections of backends that are gone, even if the client is idle. A reset needs a sequence number,
 * which no node knows. But a client responds to a SYN on an open connection with a challenge ACK (RFC 5961 section
 * 4.2). The rules forward that to another backend or to this machine, which does not know the connection and resets it.
 * Healthy connections are not affected.
 *
 * The SYN comes from an ordinary socket, and a rule rewrites its source to the listener's address and port.
 */
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KernelService } from '@flotilla/shared';
import { type NftError, runNft, runNftScript } from '../system/nft.ts';
import { tableDeletion } from '../system/nft-marker.ts';
import {
  FLOWS_BATCH_COUNT,
  LOAD_MAX_MS,
  OPEN_LIST_MAX_MS,
  WAKE_AFTER_MS,
  WAKE_BATCH_COUNT,
  WAKE_PAUSE_MS,
  WAKE_RULE_S,
} from './limits.ts';
import { keyOf, openName } from './rule-names.ts';
import type { BackendPath, ServedService } from './service-rules.ts';

interface Connection {
  readonly host: string;
  readonly port: number;
  /** The virtual address that the client connected to. */
  readonly address: string;
}

const ELEMENT = /([0-9a-f.:]+) \. (\d+) \. ([0-9a-f.:]+) \. (0x[0-9a-f]+)/g;

export class Waker {
  readonly #table: string;
  #served = new Map<string, ServedService>();
  /** The backends whose clients are still to be woken, by listener. */
  readonly #due = new Map<string, Set<BackendPath>>();
  #isWaking = false;

  constructor(table: string) {
    this.#table = table;
  }

  /** Schedules wake-ups for the clients of removed backends. Call it after each load of the rules. */
  update(served: readonly ServedService[]): void {
    const before = this.#served;
    const tcp = served.filter(({ service }) => service.protocol === 'tcp');
    this.#served = new Map(tcp.map((entry) => [keyOf(entry.service), entry]));
    for (const [key, now] of this.#served) {
      const removed = new Set(lostPaths(before.get(key)?.paths ?? [], now.paths));
      if (removed.size === 0) continue;
      for (const laterMs of WAKE_AFTER_MS) setTimeout(() => void this.#wake(key, removed), laterMs).unref();
    }
  }

  async #wake(listener: string, removed: ReadonlySet<BackendPath>): Promise<void> {
    this.#due.set(listener, removed.union(this.#due.get(listener) ?? new Set<BackendPath>()));
    if (this.#isWaking) return;
    this.#isWaking = true;
    // The iteration also visits entries that are added while it runs.
    for (const [key, paths] of this.#due) {
      this.#due.delete(key);
      const served = this.#served.get(key);
      if (served === undefined) continue;
      const slots = new Set(lostPaths([...paths], served.paths).map(({ slot }) => slot));
      const open = await this.#list(served.service, slots);
      for (const [address, all] of Map.groupBy(open, (connection) => connection.address))
        for (const batch of chunks(all, FLOWS_BATCH_COUNT)) await this.#send(served.service, address, batch);
    }
    this.#isWaking = false;
  }

  async #list(service: KernelService, slots: ReadonlySet<number>): Promise<Connection[]> {
    const found: Connection[] = [];
    let rest = '';
    const read = (text: string): void => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const [, host = '', port, address = '', slot] of lines.join('\n').matchAll(ELEMENT))
        if (slots.has(Number(slot))) found.push({ host, port: Number(port), address });
    };
    if (slots.size > 0)
      await runNft(['list', 'set', 'netdev', this.#table, openName(service)], {
        onOutput: read,
        timeoutMs: OPEN_LIST_MAX_MS,
      });
    return found;
  }

  async #send({ isV6, port }: KernelService, address: string, clients: readonly Connection[]): Promise<void> {
    const table = `inet ${this.#table}_wake`;
    const family = isV6 ? 'ip6' : 'ip';
    const rules = [
      ...tableDeletion(table),
      `table ${table} {`,
      ` set clients { type ${isV6 ? 'ipv6_addr' : 'ipv4_addr'} . inet_service; timeout ${WAKE_RULE_S}s;`,
      `  elements = { ${clients.map((client) => `${client.host} . ${client.port}`).join(', ')} }; }`,
      ' chain out { type filter hook output priority raw;',
      `  tcp flags & (syn | ack) == syn ${family} daddr . tcp dport @clients ${family} saddr set ${address} tcp sport set ${port}; }`,
      '}',
    ];
    if ((await nft(rules)) !== null) return;
    for (const batch of chunks(clients, WAKE_BATCH_COUNT)) {
      const sockets = batch.map((client) => connect(client.port, client.host).on('error', () => undefined));
      await sleep(WAKE_PAUSE_MS);
      for (const socket of sockets) socket.destroy();
    }
    await nft(tableDeletion(table));
  }
}

function nft(lines: readonly string[]): Promise<NftError | null> {
  return runNftScript(`${lines.join('\n')}\n`, LOAD_MAX_MS);
}

/** Returns the paths whose connections cannot continue. A backend keeps its slot when its address changes. */
export function lostPaths(before: readonly BackendPath[], now: readonly BackendPath[]): BackendPath[] {
  const identity = ({ slot, ip, port }: BackendPath): string => `${slot} ${ip} ${port}`;
  const remaining = new Set(now.map(identity));
  return before.filter((path) => !remaining.has(identity(path)));
}

function* chunks<T>(all: readonly T[], count: number): Generator<readonly T[]> {
  for (let at = 0; at < all.length; at += count) yield all.slice(at, at + count);
}
