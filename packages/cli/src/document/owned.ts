/** Asks the cluster what its apps own, which a cluster file leaves out. */
import type { Owned } from '@flotilla/shared/apps';
import { type ApiClient, ApiError, joinQueries, type Query } from '../client/index.ts';

const isUnavailable = (error: unknown): boolean => error instanceof ApiError && [403, 404].includes(error.status);

/** An older node lacks the route, and a team sees nothing but its apps. For both, nothing is left out. */
export async function readOwned(client: ApiClient, since: number, query: Query = {}): Promise<Owned> {
  try {
    return (await client.get('GET /v1/config/owned', { query: joinQueries(query, { since }) })).apps;
  } catch (error) {
    if (isUnavailable(error)) return [];
    throw error;
  }
}

/** Whether a cluster file needs `keep=apps`. A node of a version without apps would reject it. */
export async function keepsApps(client: ApiClient): Promise<boolean> {
  if ((await readOwned(client, 0)).length > 0) return true;
  try {
    return (await client.get('GET /v1/apps')).items.length > 0;
  } catch (error) {
    if (isUnavailable(error)) return false;
    throw error;
  }
}
