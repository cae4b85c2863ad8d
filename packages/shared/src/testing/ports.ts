/**
 * Finds free loopback ports for tests that must know a port in advance or restart a server. The ports are below the
 * ephemeral range, so no other socket takes them by chance. Each process reserves its own range, so that
 * neither concurrent test files nor the runs of several users collide.
 */
import { createServer, type Server } from 'node:net';

const FIRST_PORT = 12_000;
const RANGES_COUNT = 20;
const RANGE_PORTS_COUNT = 1_000;
/** Ports are spaced apart because a node's additional listeners use the ports after its first. */
const SLOT_PORTS_COUNT = 5;
/** Excludes the last slot, which a test process uses to reserve its port range against other processes. */
const SLOTS_COUNT = RANGE_PORTS_COUNT / SLOT_PORTS_COUNT - 1;

/** Ports are handed out in rotation, so that each is reused as late as possible. */
let nextSlot = Math.floor(Math.random() * SLOTS_COUNT);
let reserved: Promise<number> | undefined;

/** Returns the first port of a range. A socket on its last port reserves the range until this process exits. */
async function reserveRange(): Promise<number> {
  for (let range = 0; range < RANGES_COUNT; range++) {
    const first = FIRST_PORT + RANGE_PORTS_COUNT * range;
    if ((await listen(first + RANGE_PORTS_COUNT - 1))?.unref() !== undefined) return first;
  }
  throw new Error(`other test processes have reserved all ${RANGES_COUNT} port ranges; wait for them to end`);
}

export async function freePorts(count: number): Promise<number[]> {
  const first = await (reserved ??= reserveRange());
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === SLOTS_COUNT) throw new Error(`could not find ${count} free ports starting at ${first}`);
    const port = first + SLOT_PORTS_COUNT * (nextSlot++ % SLOTS_COUNT);
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  await server?.[Symbol.asyncDispose]();
  return server !== null;
}

function listen(port: number): Promise<Server | null> {
  return new Promise((settle) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => settle(null));
    server.listen({ host: '127.0.0.1', port }, () => settle(server));
  });
}
