/** Asks the cluster what a cluster file depends on: the parts of apps, which it leaves out, and the feature level. */
import { type ApiClient, joinQueries, nullOn, type Query } from '../client/index.ts';

export type OwnedByApps = readonly { readonly name: string; readonly keys: readonly string[] }[];

const nullIfForbidden = nullOn(403);

/** A team sees nothing but its apps, so nothing is left out for it. */
export async function readOwned(client: ApiClient, since: number, query: Query = {}): Promise<OwnedByApps> {
  const call = { query: joinQueries(query, { since }) };
  return (await client.get('GET /v1/config/owned', call).catch(nullIfForbidden))?.apps ?? [];
}

/** Whether a cluster file needs `keep=apps`. */
export async function keepsApps(client: ApiClient): Promise<boolean> {
  if ((await readOwned(client, 0)).length > 0) return true;
  const apps = await client.get('GET /v1/apps').catch(nullIfForbidden);
  return apps !== null && apps.items.length > 0;
}

export async function readLevel(client: ApiClient): Promise<number> {
  const { items } = await client.get('GET /v1/members');
  return Math.min(...items.map(({ featureLevel }) => featureLevel));
}
