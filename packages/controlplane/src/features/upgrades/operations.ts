/** Starts, renews and ends the hold of an upgrade. A request succeeds only once the members have acted on it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { FlotillaError, HOLDABLE_VERSIONS, upgradeHoldLease } from '@flotilla/shared';
import type { RequestOrigin } from '../../api/exchange.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { ControlSettings } from '../../ports.ts';
import { clusterLevel } from '../../state-machine/index.ts';
import { isHolding } from '../../state/held-version.ts';
import { announcedRelease, FINISH_TTL_MS, finishLease, ownLevel, rowsOf, upgradeView } from './hold.ts';

const EFFECT_TIMEOUT_MS = 10_000;
const POLL_MS = 50;
const RENEW_AFTER_MS = 60_000;
/** All nodes use the same session, so that concurrent requests for a lease do not conflict. */
const SESSION = 'upgrade';

export async function holdUpgrade(host: ClusterHost, settings: ControlSettings, version: string, by: RequestOrigin) {
  const level = HOLDABLE_VERSIONS.get(version) ?? 0;
  const refuseIfImpossible = (): void => {
    const current = clusterLevel(host.state);
    if (current > level)
      throw new FlotillaError('CONFLICT', `too late: the cluster already has feature level ${current}`, {
        hint: `To return to ${version}, restore a backup from before the upgrade.`,
      });
    if (current < level)
      throw new FlotillaError(
        'CONFLICT',
        `the cluster has not finished its upgrade to ${version}; nothing was changed`,
        {
          hint: 'Name the version to which you may want to return.',
        },
      );
    // Announcements of the next level may already be on their way to the log.
    if (host.state.leases.has(finishLease(level).name))
      throw new FlotillaError('CONFLICT', 'the upgrade is being finished', {
        hint: `If that fails, the hold resumes within ${FINISH_TTL_MS / 1_000} s.`,
      });
  };
  await host.read('linearizable');
  refuseIfImpossible();
  await takeOrRenew(host, upgradeHoldLease(level), by);
  await waitUntil('not all members have confirmed the hold yet', () => {
    refuseIfImpossible();
    // A row with the old level proves nothing, because its node may be announcing the new one right now.
    const rows = rowsOf(host.state);
    const isEnforced = ownLevel(settings) === level || rows.some(isHolding);
    return isEnforced && rows.every((row) => !row.alive || row.featureLevel === level);
  });
}

export async function finishUpgrade(host: ClusterHost, settings: ControlSettings, by: RequestOrigin): Promise<void> {
  await host.read('linearizable');
  const { featureLevel, supportedLevel, obstacles } = upgradeView(host.state, settings);
  if (obstacles.length > 0)
    throw new FlotillaError('CONFLICT', `the upgrade cannot be finished: ${obstacles.join(', ')}`, {
      hint: 'Start these members with the new version, or remove them (flotilla members remove).',
    });
  if (supportedLevel > featureLevel) {
    await takeOrRenew(host, finishLease(featureLevel), by);
    await waitUntil(
      'the feature level has not risen yet, but still may',
      () => clusterLevel(host.state) > featureLevel,
    );
  }
  for (const { name } of [upgradeHoldLease(featureLevel), finishLease(featureLevel)]) {
    const token = host.state.leases.get(name)?.token;
    if (token !== undefined) await host.propose({ type: 'lease.release', name, token, ...by });
  }
}

/** The lease carries the hold while no member row does: before the upgrade, after a return, and through a restore. */
export async function renewHold(host: ClusterHost, settings: ControlSettings): Promise<void> {
  const { state } = host;
  const level = clusterLevel(state);
  const lease = upgradeHoldLease(level);
  const row = state.leases.get(lease.name);
  const own = announcedRelease(state, settings);
  const isDue = row
    ? state.meta.logTimeMs - row.renewedMs >= RENEW_AFTER_MS
    : isHolding(own) && own.featureLevel === level;
  if (isDue) await takeOrRenew(host, lease, { author: `node:${host.nodeId}` });
}

async function takeOrRenew(host: ClusterHost, lease: ReturnType<typeof upgradeHoldLease>, by: Partial<RequestOrigin>) {
  const token = host.state.leases.get(lease.name)?.token;
  if (token === undefined) await host.propose({ type: 'lease.take', ...lease, session: SESSION, ...by });
  else await host.propose({ type: 'lease.renew', items: [{ name: lease.name, token }], ...by });
}

async function waitUntil(failure: string, isDone: () => boolean): Promise<void> {
  const endMs = performance.now() + EFFECT_TIMEOUT_MS;
  while (!isDone()) {
    if (performance.now() >= endMs)
      throw new FlotillaError('NOT_SERVED', failure, { hint: 'Check the members, and repeat the request.' });
    await sleep(POLL_MS);
  }
}
