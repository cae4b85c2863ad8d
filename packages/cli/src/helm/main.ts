/** Entry point of the Helm chart's hooks and pods. The arguments are the name of the step and the release, as JSON. */
import { errorText, EXIT } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { remark } from '../output/index.ts';
import { report } from '../report.ts';
import { holdPods } from './hold.ts';
import { checkMachines, completeMachines } from './machines.ts';
import { eventually } from './retry.ts';
import { clientOf, isManagedByHelm, type Release, statefulSetOf } from './release.ts';
import { completeRollout, readyClient } from './rollout.ts';
import { start } from './start.ts';
import { uninstall } from './uninstall.ts';
import { applySteering, checkFixedValues } from './values.ts';

async function check(release: Release): Promise<void> {
  const set = await eventually('the StatefulSet', () => statefulSetOf(release));
  if (set === null) return;
  const client = await eventually('the pods', () => clientOf(release));
  if (client !== null) await checkFixedValues(release, set);
  const startChange = await eventually('the check of machines', () => checkMachines(release, set));
  // An upgrade must be able to repair a cluster that does not run.
  if (client === null) remark('the other values are not checked: no pod is ready');
  else await checkWithNodes(release, client);
  if (startChange !== null) await startChange();
  else if (isManagedByHelm(set)) await holdPods(release);
}

async function checkWithNodes(release: Release, client: ApiClient): Promise<void> {
  // The nodes reject a new token of the Secret until their pods are replaced.
  const members = await client
    .get('GET /v1/members')
    .catch((error: unknown) => remark(`addressRanges and bgp are not checked: ${errorText(error)}`));
  if (members === undefined) return;
  await eventually('the check of addressRanges and bgp', () => applySteering(client, release, true));
}

async function apply(release: Release): Promise<void> {
  await completeMachines(release);
  await completeRollout(release);
  await eventually('addressRanges and bgp', async () => applySteering(await readyClient(release), release, false));
}

const HOOKS = { check, apply, uninstall, start };

// The first process of a container ignores signals for which it has no handler.
process.once('SIGTERM', () => process.exit(EXIT.failure));

try {
  const [hook, release = ''] = process.argv.slice(2);
  await HOOKS[hook as keyof typeof HOOKS](JSON.parse(release) as Release);
} catch (error) {
  process.exitCode = report(error);
}
