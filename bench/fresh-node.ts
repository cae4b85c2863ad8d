/**
 * Measures how long a node takes to become ready, and the CPU cost of its first requests.
 *
 *   ./scripts/with-node node bench/fresh-node.ts [--rounds 5] [--beside CLONE]
 *
 * Prints the node's CPU time per request for each batch of 1,000. Each request uses a new connection, or every 25th
 * with TLS. `--beside` alternates with another clone for comparison.
 * Needs nginx, openssl and ports 8110, 8210, 8310, 9001-9023, 17410, 17510.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { cpuUs, median, Testbed } from './harness/testbed.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' }, beside: { type: 'string' } } });
const PORT = 8110;
const READY = 'http://127.0.0.1:17410/ready';
const THOUSANDS = 4;
const CLIENTS = 4;
const host = '127.0.0.1';

interface Load {
  readonly perConnection: number;
  open(): Promise<Socket>;
}

async function connected(socket: Socket, event: string): Promise<Socket> {
  await once(socket, event);
  return socket;
}

const LOADS: Readonly<Record<string, Load>> = {
  plain: { perConnection: 1, open: () => connected(connect(PORT, host), 'connect') },
  TCP: { perConnection: 1, open: () => connected(connect(PORT + 200, host), 'connect') },
  TLS: {
    perConnection: 25,
    open: () => connected(connectTls({ port: PORT + 100, host, rejectUnauthorized: false }), 'secureConnect'),
  },
};

async function visit({ perConnection, open }: Load): Promise<void> {
  const socket = await open();
  let left = perConnection;
  const sendNext = (): void => {
    if (left-- > 0) socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${left === 0 ? 'Connection: close\r\n' : ''}\r\n`);
  };
  socket.on('data', sendNext);
  sendNext();
  await once(socket, 'close');
}

async function thousand(load: Load): Promise<void> {
  let left = 1_000 / load.perConnection;
  const client = async (): Promise<void> => {
    while (left-- > 0) await visit(load);
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
}

const clones = [resolve(import.meta.dirname, '..'), ...(values.beside === undefined ? [] : [resolve(values.beside)])];
const testbed = new Testbed();
const results = new Map<string, number[][]>();

async function measure(name: string, load: Load, clone: string): Promise<void> {
  const startedMs = performance.now();
  const contestant = { name: 'flotilla', port: PORT, command: `${clone}/bench/single-node.sh` };
  await testbed.during(contestant, '0', async (pid) => {
    await waitFor('the node to be ready', async () => (await fetch(READY)).ok, { everyMs: 10 });
    const row = [performance.now() - startedMs];
    for (let count = 0; count < THOUSANDS; count += 1) {
      const before = cpuUs(pid);
      await thousand(load);
      row.push((cpuUs(pid) - before) / 1_000);
    }
    const key = `${name}, ${clone}`;
    results.set(key, [...(results.get(key) ?? []), row]);
  });
}

try {
  await testbed.startOrigin();
  for (let round = 0; round < Number(values.rounds); round += 1)
    for (const [name, load] of Object.entries(LOADS)) for (const clone of clones) await measure(name, load, clone);
} finally {
  await testbed.close();
}
const table: Record<string, Record<string, string>> = {};
for (const [key, rows] of results) {
  const column = (at: number): number => median(rows.map((row) => row[at] ?? NaN));
  const row: Record<string, string> = { 'ready after': `${Math.round(column(0))} ms` };
  for (let at = 1; at <= THOUSANDS; at += 1) row[`thousand ${at}`] = `${column(at).toFixed(0)} µs`;
  table[key] = row;
}
console.table(table);
