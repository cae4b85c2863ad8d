/** Finds out what earlier deployments have left behind, and returns the servers that they drained in vain to service. */
import { remark } from '../../../output/index.ts';
import type { DrainContext } from './drain.ts';
import { Marker, ReleaseRecord, targetsWithLeases } from './leases.ts';
import { addressOf, targetOf } from './servers.ts';
import { awaitReturn, unlessGone } from './turn.ts';

export interface Leftovers {
  /** The backends with a marker, by their target. */
  readonly unfinished: ReadonlySet<string>;
  /** The addresses of the servers that may have the release of a deployment that has not succeeded. */
  readonly suspects: ReadonlySet<string>;
}

/**
 * A run that was killed before the command for a server could not restore it. That server may be the last one with the
 * previous release, so it must serve again instead of being deployed first.
 */
export async function recoverLeftovers(context: DrainContext, lockedPools: readonly string[]): Promise<Leftovers> {
  const { client, control, inventory } = context;
  const leased = await targetsWithLeases(client, inventory.backends.map(targetOf));
  const [unfinished, suspects] = [new Set<string>(), new Set<string>()];
  const restored: string[] = [];
  for (const backend of inventory.backends.filter((each) => leased.has(targetOf(each)))) {
    const target = targetOf(backend);
    const usage = await unlessGone(control.usage(target));
    if (usage === null) continue;
    const [marker, record] = [new Marker(client, target), new ReleaseRecord(client, target)];
    const [note, release] = await Promise.all([marker.read(usage), record.read(usage)]);
    if (note !== null && release.type === 'previous' && lockedPools.includes(backend.pool)) {
      remark(`restoring ${target}, which an earlier deployment took out without running its command`);
      await unlessGone(control.setState(target, note.wasDraining ? 'draining' : 'enabled'));
      await marker.clear();
      await record.clear();
      if (usage.verdict !== 'down') restored.push(target);
      continue;
    }
    if (note !== null) unfinished.add(target);
    if (note !== null || release.type === 'new') suspects.add(addressOf(backend));
  }
  await awaitReturn(control, restored);
  if (leased.size > 0) await inventory.read();
  return { unfinished, suspects };
}
