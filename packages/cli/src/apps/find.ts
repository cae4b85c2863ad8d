/** Finds the app that an argument names. Every command accepts the name of an app, or one of its hosts. */
import { type AppSummary, canonicalHost, EXIT, oneLine } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, LOCAL_READ, type Query } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { remark } from '../output/index.ts';
import { APP_NAME } from './options.ts';

export function parseHost(text: string): string {
  const host = canonicalHost(text);
  if (host !== null) return host;
  throw new CliError(
    EXIT.usage,
    `"${oneLine(text)}" is neither the name of an app nor a host such as shop.example.com`,
  );
}

/** A name below a wildcard does not count, because another route may serve it. */
export function appAmong(apps: readonly AppSummary[], target: string): AppSummary | undefined {
  const host = canonicalHost(target);
  return apps.find(({ name }) => name === target) ?? apps.find(({ hosts }) => hosts.some((item) => item.host === host));
}

export function existingApp(apps: readonly AppSummary[], target: string): AppSummary {
  const app = appAmong(apps, target);
  if (app !== undefined) return app;
  const name = APP_NAME.test(target) ? target : parseHost(target);
  throw new CliError(EXIT.failure, `no app has the name or host ${name}; to list the apps, run: ${FLOTILLA} apps`);
}

export async function findApp(client: ApiClient, target: string, query: Query = {}): Promise<AppSummary> {
  const { items } = await client.get('GET /v1/apps', { query });
  return existingApp(items, target);
}

/** Converts an id or an address, with or without its pool, to `POOL/ID`. A shared pool serves others too, so it does not count. */
export async function findAppBackend(client: ApiClient, target: string, backend: string): Promise<string> {
  const app = (await findApp(client, target)).name;
  const { pools } = await client.get('GET /v1/topology', { query: { app } });
  const found = pools
    .filter((pool) => pool.app === app)
    .flatMap(({ name, backends }) =>
      backends.flatMap(({ id, address }) => {
        const names = [id, address].flatMap((text) => [text, `${name}/${text}`]);
        return names.some((text) => text.toLowerCase() === backend.toLowerCase()) ? `${name}/${id}` : [];
      }),
    );
  const [first] = found;
  if (first === undefined)
    throw new CliError(
      EXIT.failure,
      oneLine(`the pools that app ${app} owns have no backend ${backend}; see: ${FLOTILLA} health ${app}`),
    );
  if (found.length > 1) throw new CliError(EXIT.usage, `${backend} is ambiguous; use one of: ${found.join(', ')}`);
  return first;
}

/** A name is not looked up, because a rollback can restore an app that was deleted. */
export async function findAppName(client: ApiClient, target: string, query: Query = {}): Promise<string> {
  return APP_NAME.test(target) ? target : (await findApp(client, target, query)).name;
}

/** For an argument that has another meaning first, which must not depend on the list of apps. */
export async function findAppIfAny(client: ApiClient, target: string): Promise<AppSummary | undefined> {
  const list = await client.once('GET /v1/apps', { query: LOCAL_READ }).catch(() => null);
  return appAmong(list?.items ?? [], target);
}

/** For a command that takes any host. The name of an app is a valid host too, and keeps that meaning. */
export async function remarkIfAppName(client: ApiClient, host: string): Promise<void> {
  const app = APP_NAME.test(host) ? await findAppIfAny(client, host) : undefined;
  const hosts = app?.hosts.map((item) => item.host) ?? [];
  if (hosts.length > 0 && !hosts.includes(host))
    remark(`warning: "${host}" was taken as a host. For the app of that name, use ${hosts.join(' or ')}`);
}
