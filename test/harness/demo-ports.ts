/** Room for the demo, whose ports are at fixed distances from one another. */
import { isFree } from '@flotilla/shared/testing';

/** A distance by which every port of the demo can be moved to a free one: `--port-shift`. */
export async function freeDemoShift(): Promise<number> {
  const bases = [5300, 7400, 7500, 8080, 9100];
  for (;;) {
    // All ports stay below those of `freePorts`.
    const shift = 1_000 + Math.floor(Math.random() * 1_800);
    const ports = bases.flatMap((base) => [1, 2, 3].map((number) => base + number + shift));
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return shift;
  }
}
