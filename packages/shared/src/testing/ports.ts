/**
 * Finds free loopback ports for tests that must know a port in advance or restart a server. The ports are below the
 * ephemeral range, so no other socket takes them by chance. Test files that run concurrently use separate ranges.
 */
import { createServer } from 'node:net';

const RANGES_COUNT = 9;
const RANGE_PORTS_COUNT = 2_000;
const FIRST = 12_000 + RANGE_PORTS_COUNT * (Number(process.env.VITEST_POOL_ID ?? 0) % RANGES_COUNT);
/** Ports are spaced apart because a node's additional listeners use the ports after its first. */
const SLOT_PORTS_COUNT = 5;
const SLOTS_COUNT = RANGE_PORTS_COUNT / SLOT_PORTS_COUNT;

/** Ports are handed out in rotation, so that each is reused as late as possible. */
let nextSlot = Math.floor(Math.random() * SLOTS_COUNT);

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === SLOTS_COUNT) throw new Error(`could not find ${count} free ports starting at ${FIRST}`);
    const port = FIRST + SLOT_PORTS_COUNT * (nextSlot++ % SLOTS_COUNT);
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((settle) => {
    const server = createServer();
    server.once('error', () => settle(false));
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => settle(true)));
  });
}
