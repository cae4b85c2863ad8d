/** Applies the values that a restart of the pods does not apply, and refuses changes that cannot take effect. */
import { type ApiClient, ApiError } from '../client/api-client.ts';
import { Refusal } from './poll.ts';
import { installedValues, type Release, type StatefulSet } from './release.ts';

/** Throws if the release changes a value that is fixed once the cluster has formed. */
export async function checkFixedValues(release: Release, { spec }: StatefulSet): Promise<void> {
  const installed = await installedValues(release);
  const fixed = [
    {
      what: 'the names in machines',
      before: installed?.machines.toSorted().join(', '),
      after: Object.keys(release.machines).toSorted().join(', '),
      why: 'they are the members of the cluster',
    },
    {
      what: 'hostDirectory',
      before: spec.template.spec.volumes.find(({ name }) => name === 'data')?.hostPath?.path,
      after: release.dataDirectory,
      why: 'the nodes would lose their data',
    },
    {
      what: 'controllerName',
      before: installed?.controllerName,
      after: release.controllerName,
      why: 'classes and Services cannot change their controller',
    },
  ];
  for (const { what, before, after, why } of fixed)
    if (before !== undefined && before !== after)
      throw new Refusal(
        `${what} cannot change from "${before}" to "${after}": ${why}. Restore the value, or uninstall the release first`,
      );
}

/** Replaces the cluster's address ranges. If the values have none, the ranges are left to `flotilla apply`. */
export async function applyRanges(client: ApiClient, { addressRanges }: Release, dryRun: boolean): Promise<void> {
  if (addressRanges.length === 0) return;
  try {
    const { body: config, revision } = await client.call('GET /v1/config');
    const body = { ...config, steering: { ...config.steering, addressRanges } };
    // Even a write that changes nothing would appear in the audit log.
    const { changed } = await client.dryRun('PUT /v1/config', { body });
    if (changed && !dryRun)
      await client.call('PUT /v1/config', { body, ...(revision !== null && { ifMatch: revision }) });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.status === 401 || error.status === 403)
      throw new Refusal('addressRanges cannot be applied: apiTokens in the Secret needs an admin token in plain text');
    if (error.code === 'REVISION_MISMATCH' || error.status >= 429) throw error;
    const details = error.details.map(({ path, message }) => `\n  ${path}: ${message}`).join('');
    throw new Refusal(`addressRanges cannot be applied:${details || ` ${error.message}`}`);
  }
}
