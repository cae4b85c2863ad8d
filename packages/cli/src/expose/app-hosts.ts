/** Keeps `expose` away from the hosts and listeners of apps, whose next `apply` would undo its change. */
import { EXIT } from '@flotilla/shared';
import type { Document } from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';

/** Throws if the host belongs to an app. Returns the listeners that apps have to themselves, each with its app. */
export async function checkApps(
  client: ApiClient,
  { listeners }: Document,
  host: string,
): Promise<Map<string, string>> {
  const { items } = await client.get('GET /v1/apps').catch((error: unknown) => {
    // An older node has no apps.
    if (error instanceof ApiError && error.code === 'NOT_FOUND') return { items: [] };
    throw error;
  });
  const owner = items.find(({ hosts }) => hosts.some((item) => item.host === host))?.name;
  if (owner !== undefined)
    throw new CliError(
      EXIT.failure,
      `${host} belongs to app ${owner}, so nothing was changed. Change the app instead:
  ${FLOTILLA} get app ${owner} > ${owner}.yaml
  (edit its backends)
  ${FLOTILLA} apply ${owner}.yaml`,
    );
  const owners = new Map<string, string>();
  // The listener of an app is named after it, with a number if that name was taken.
  for (const { name } of items) {
    const named = listeners.filter((listener) => [listener.name, listener.name.replace(/-\d+$/, '')].includes(name));
    const listener = named.at(-1);
    if (listener !== undefined && (await client.get('GET /v1/apps/:name', { params: { name } })).app['listener'])
      owners.set(listener.name, name);
  }
  return owners;
}
