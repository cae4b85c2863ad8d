/** Applies the values that a restart of the pods does not apply, and refuses changes that cannot take effect. */
import { type ApiClient, ApiError } from '../client/index.ts';
import { followGuard, isRejected } from '../guards/index.ts';
import { Refusal } from './retry.ts';
import { installedValues, type Release, type StatefulSet, TLS_ANNOTATION } from './release.ts';

/** Throws if the release changes a value that is fixed once the cluster has formed. */
export async function checkFixedValues(release: Release, { spec }: StatefulSet): Promise<void> {
  const installed = await installedValues(release);
  const fixed = [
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
    {
      what: 'tls',
      before: spec.template.metadata.annotations?.[TLS_ANNOTATION],
      after: String(release.tls),
      why: 'the replaced nodes could not reach the others',
    },
  ];
  for (const { what, before, after, why } of fixed)
    if (before !== undefined && before !== after)
      throw new Refusal(
        `${what} cannot change from "${before}" to "${after}": ${why}. Restore the value, or uninstall the release first`,
      );
}

/** Replaces the cluster's address ranges and BGP configuration. One whose value is empty is left to `flotilla apply`. */
export async function applySteering(
  client: ApiClient,
  { addressRanges, bgp }: Release,
  dryRun: boolean,
): Promise<void> {
  const values = { ...(addressRanges.length > 0 && { addressRanges }), ...(Object.keys(bgp).length > 0 && { bgp }) };
  const names = Object.keys(values).join(' and ');
  if (names === '') return;
  try {
    const { body: config, revision } = await client.call('GET /v1/config');
    const body = { ...config, steering: { ...config.steering, ...values } };
    // Even a write that changes nothing would appear in the audit log.
    const { changed } = await client.dryRun('PUT /v1/config', { body });
    if (!changed || dryRun) return;
    const { body: written } = await client.call('PUT /v1/config', {
      body,
      ...(revision !== null && { ifMatch: revision }),
    });
    if (!('guarded' in written) || !written.guarded) return;
    const guard = await followGuard({ client, format: 'table', retryForMs: 0 }, written.revision, {});
    if (isRejected(guard)) throw new Refusal(`the cluster's default guard rejected ${names}: ${guard.evidence[0]}`);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.status === 401 || error.status === 403)
      throw new Refusal(`${names} cannot be applied: apiTokens in the Secret needs an admin token in plain text`);
    if (error.code === 'REVISION_MISMATCH' || error.status >= 429) throw error;
    const details = error.details.map(({ path, message }) => `\n  ${path}: ${message}`).join('');
    throw new Refusal(`${names} cannot be applied:${details || ` ${error.message}`}`);
  }
}
