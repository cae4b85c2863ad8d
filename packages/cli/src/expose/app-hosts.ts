/** Keeps `expose` away from the hosts, listeners and certificates of apps, whose next `apply` would undo its change. */
import { type AppSummary, EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import type { ApiClient } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';

/** Maps the names of what apps own to those apps. */
export type AppOwners = Readonly<Record<'listeners' | 'certificates', ReadonlyMap<string, string>>>;

export async function listApps(client: ApiClient): Promise<readonly AppSummary[]> {
  return (await client.get('GET /v1/apps')).items;
}

/** Throws if the host belongs to an app. */
export async function checkApps(client: ApiClient, host: string): Promise<AppOwners> {
  const items = await listApps(client);
  const owner = items.find(({ hosts }) => hosts.some((item) => item.host === host))?.name;
  if (owner !== undefined)
    throw new CliError(
      EXIT.failure,
      `${host} belongs to app ${owner}, so nothing was changed. Change the app instead:
  ${FLOTILLA} get app ${owner} > ${owner}.yaml
  (edit its backends)
  ${FLOTILLA} apply ${owner}.yaml`,
    );
  return {
    listeners: new Map(items.flatMap(({ name, listener }) => (listener === null ? [] : [[listener, name] as const]))),
    certificates: new Map(items.flatMap(({ name, certificates }) => certificates.map((item) => [item, name] as const))),
  };
}
