/** Finds free ports for the demo, which uses a fixed port layout. */
import { isFree } from '@flotilla/shared/testing';

/** Returns a `--port-offset` value at which all ports of the demo are free. */
export async function freeDemoShift(): Promise<number> {
  const bases = [5300, 7400, 7500, 8080, 9100];
  for (;;) {
    // Stay below the range that `freePorts` uses.
    const shift = 1_000 + Math.floor(Math.random() * 1_800);
    const ports = bases.flatMap((base) => [1, 2, 3].map((number) => base + number + shift));
    // The Compose tests may take the default ports at any time.
    if (ports.some((port) => bases.some((base) => port >= base && port < base + 10))) continue;
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return shift;
  }
}
