/** Entry point of the Helm chart's hooks. The arguments are the name of the hook and the release, as JSON. */
import { errorText, EXIT } from '@flotilla/shared';
import { remark } from '../output/index.ts';
import { report } from '../report.ts';
import { eventually } from './poll.ts';
import { clientOf, isManagedByHelm, type Release, statefulSetOf } from './release.ts';
import { completeRollout, holdOldPods, readyClient } from './rollout.ts';
import { uninstall } from './uninstall.ts';
import { applySteering, checkFixedValues } from './values.ts';

async function check(release: Release): Promise<void> {
  const set = await eventually('the StatefulSet', () => statefulSetOf(release));
  const client = await eventually('the pods', () => clientOf(release));
  // An upgrade must be able to repair a cluster that does not run.
  if (set === null || client === null) return remark('the values are not checked: no pod is ready');
  await checkFixedValues(release, set);
  // The nodes reject a new token of the Secret until their pods are replaced.
  const members = await client
    .get('GET /v1/members')
    .catch((error: unknown) => remark(`addressRanges and bgp are not checked: ${errorText(error)}`));
  if (members === undefined) return;
  await eventually('the check of addressRanges and bgp', () => applySteering(client, release, true));
  const versions = members.items.map(({ version }) => version);
  if (isManagedByHelm(set)) await holdOldPods(release, set, versions);
}

async function apply(release: Release): Promise<void> {
  await completeRollout(release);
  await eventually('addressRanges and bgp', async () => applySteering(await readyClient(release), release, false));
}

const HOOKS = { check, apply, uninstall };

// The first process of a container ignores signals for which it has no handler.
process.once('SIGTERM', () => process.exit(EXIT.failure));

try {
  const [hook, release = ''] = process.argv.slice(2);
  await HOOKS[hook as keyof typeof HOOKS](JSON.parse(release) as Release);
} catch (error) {
  process.exitCode = report(error);
}
