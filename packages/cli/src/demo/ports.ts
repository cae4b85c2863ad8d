/** Checks the demo's ports before anything starts, so that all conflicts are reported at once. */
import { createServer } from 'node:net';
import { readPidFile } from '@flotilla/node';
import type { DemoPart, DemoPlan } from './plan.ts';
import { isPartRunning } from './process.ts';

/** Returns one message for each port that is in use. */
export async function takenPorts(plan: DemoPlan): Promise<string[]> {
  const parts: readonly DemoPart[] = [...plan.nodes, ...plan.backends];
  const lines = await Promise.all(
    parts.flatMap((part) =>
      part.ports.map(async ({ what, port }) =>
        (await isFree(port)) ? [] : [`port ${port} (${what}) is in use${holder(part)}`],
      ),
    ),
  );
  return lines.flat();
}

function holder(part: DemoPart): string {
  const pid = readPidFile(part.pidFile);
  return pid !== null && isPartRunning(pid, part) ? ` by an earlier demo: kill ${pid}` : '';
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)));
  });
}
