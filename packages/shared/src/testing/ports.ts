/**
 * Free ports on loopback for tests that must know a port before something listens on it, or that stop and start a server. They lie
 * below the range from which the system takes ports, so that no other socket gets one meanwhile. Test files that run at once each have a
 * range of their own.
 */
import { createServer } from 'node:net';

const RANGES_COUNT = 9;
const RANGE_PORTS_COUNT = 2_000;
const FIRST = 12_000 + RANGE_PORTS_COUNT * (Number(process.env.VITEST_POOL_ID ?? 0) % RANGES_COUNT);
/** A node has its further listeners on the ports behind that of its first. */
const NEIGHBOURS_COUNT = 5;
const PLACES_COUNT = RANGE_PORTS_COUNT / NEIGHBOURS_COUNT;

/** In turn, so that a port comes again as late as possible. */
let place = Math.floor(Math.random() * PLACES_COUNT);

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === PLACES_COUNT) throw new Error(`there are no ${count} free ports from ${FIRST} on`);
    const port = FIRST + NEIGHBOURS_COUNT * (place++ % PLACES_COUNT);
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
