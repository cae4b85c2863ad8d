/** Checks the demo's ports before anything starts, so that all conflicts are reported at once. */
import { probePort } from '../port-probe.ts';
import type { DemoPart, DemoPlan } from './plan.ts';
import { runningPid } from './process.ts';

/** Returns one message for each port that is in use. */
export async function takenPorts(plan: DemoPlan): Promise<string[]> {
  const parts: readonly DemoPart[] = [...plan.nodes, ...plan.backends];
  const lines = await Promise.all(
    parts.flatMap((part) =>
      part.ports.map(async ({ what, port }) =>
        (await probePort({ host: '127.0.0.1', port })) === null
          ? []
          : [`port ${port} (${what}) is in use${holder(part)}`],
      ),
    ),
  );
  return lines.flat();
}

function holder(part: DemoPart): string {
  const pid = runningPid(part);
  return pid !== null ? ` by an earlier demo: kill ${pid}` : '';
}
