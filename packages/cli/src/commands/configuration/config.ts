/**
 * The `get`, `delete`, `route` and `weight` commands. See `apply.ts` for whole documents and `history.ts` for earlier revisions.
 */
import { type Command, InvalidArgumentError } from 'commander';
import { type Config, EXIT, KIND_OF, LIST_NAMES, type SecretConfig } from '@flotilla/shared';
import { omitDefaults } from '@flotilla/shared/yaml';
import { listApps, loadOperateApp, showApp } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, joinQueries, LOCAL_READ, type Query } from '../../client/index.ts';
import {
  apiCommand,
  type ApiContext,
  confirmOnTerminal,
  findBackend,
  hasAddress,
  numberBetween,
  waitOption,
  wholeNumber,
} from '../../command-base/index.ts';
import { readOwned, revisionLine } from '../../document/index.ts';
import { type GuardOptions, guardQuery, showWritten, whenDeleted, withGuardOptions } from '../../guards/index.ts';
import { remark, remarkWarnings, renderValue, show } from '../../output/index.ts';
import { readOwners } from './owners.ts';

const WEIGHT_MAX = 1_000;
/** The API's name syntax. Names are checked here because they become part of a URL path. */
const NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;

/** Converts `pools/api`, `pools api`, `backends api/b1` or `pools/api/backends/b1` to an API path. */
function resourcePath(kind: string, name: string | undefined): string {
  const [first = '', ...rest] = [...kind.split('/'), ...(name?.split('/') ?? [])].filter((part) => part !== '');
  if (first === 'routes' || first === 'route') {
    const route = routeParams(rest.join('/'));
    return `/v1/listeners/${route.listener}/routes/${encodeURIComponent(route.name)}`;
  }
  checkNames(rest);
  const encoded = rest.map(encodeURIComponent);
  if (first === 'config' && rest.length === 0) return '/v1/config';
  if (first === 'backends' && rest.length >= 1 && rest.length <= 2) {
    return ['/v1/pools', encoded[0], 'backends', ...encoded.slice(1)].join('/');
  }
  const list = LIST_NAMES.find((known) => known === first || KIND_OF[known] === first);
  if (list !== undefined) return ['/v1', list, ...encoded].join('/');
  if (first === 'backends') throw new CliError(EXIT.usage, 'specify the pool: backends POOL or backends POOL/ID');
  throw new CliError(
    EXIT.usage,
    `unknown kind "${kind}": use config, apps, listeners, routes, pools, backends, certificates or secrets. For an app, write: app ${kind}`,
  );
}

/** Returns the name in `app shop` or `apps/shop`, '' if there is none, and null for another kind. */
function appName(kind: string, name: string | undefined): string | null {
  const [first, ...rest] = [...kind.split('/'), name ?? ''].filter((part) => part !== '');
  return first === 'app' || first === 'apps' ? rest.join('/') : null;
}

function getApp(
  context: ApiContext,
  name: string,
  { local, revision, omitDefaults: omits }: GetOptions,
): Promise<void> {
  if (revision !== undefined) throw new CliError(EXIT.usage, '--revision is for `get config` only');
  if (omits === true) remark('--omit-defaults is not needed: an app is stored without its defaults.');
  if (name === '') return listApps(context, local === true);
  return showApp(context, name, local === true);
}

/** Converts `api/b1` to the path parameters of that backend. */
export function backendParams(target: string): { readonly pool: string; readonly name: string } {
  const [pool = '', name = ''] = poolAndBackend(target).split('/');
  checkNames([pool, name]);
  return { pool, name };
}

function routeParams(target: string): { readonly listener: string; readonly name: string } {
  // A name of only dots would make the URL that of the listener.
  const [, listener = '', name] = /^([^/]+)\/([^./][^/]*)$/.exec(target) ?? [];
  if (name === undefined)
    throw new CliError(EXIT.usage, 'specify a route as LISTENER/NAME, or as LISTENER/HOST if it has no name');
  checkNames([listener]);
  return { listener, name };
}

export function checkNames(names: readonly string[]): void {
  const invalid = names.find((name) => !NAME.test(name));
  if (invalid === undefined) return;
  throw new CliError(EXIT.usage, `"${invalid}" is not a valid name: use up to 63 lowercase letters, digits and dashes`);
}

/** Omits the fields of a configuration that `apply` would fill in with the same values. */
async function shorten(config: unknown): Promise<unknown> {
  const { ConfigSchema, documentWithPreviousDefaults, NEWEST_LEVEL } = await import('@flotilla/shared/schema');
  return documentWithPreviousDefaults(omitDefaults(ConfigSchema, config), NEWEST_LEVEL);
}

export function getCommand(): Command {
  return apiCommand('get', 'Show the configuration or part of it')
    .argument('<kind>', 'config, apps, listeners, routes, pools, backends, certificates or secrets')
    .argument(
      '[name]',
      'resource name; for backends, POOL or POOL/ID; for routes, LISTENER/NAME; for apps, also a host',
    )
    .option('--local', 'show the local state of the queried node, without asking the leader')
    .option('--revision <number>', 'show an earlier revision from `flotilla history` (config only)', wholeNumber)
    .option('--with-apps', 'include the routes, pools and certificates of apps, as JSON always does (config only)')
    .option('--omit-defaults', 'leave out fields that have their default value (config only)')
    .run(async (context, kind: string, name: string | undefined, options: GetOptions) => {
      const { client, format } = context;
      const app = appName(kind, name);
      if (app !== null) return getApp(context, app, options);
      const query = options.local === true ? LOCAL_READ : {};
      const path = resourcePath(kind, kind === 'backends' && name ? await findBackend(client, name, query) : name);
      const isFullConfig = path === '/v1/config';
      if ((options.omitDefaults ?? options.withApps) === true && !isFullConfig)
        throw new CliError(EXIT.usage, '--omit-defaults and --with-apps are for `get config` only');
      const render = async (value: unknown): Promise<string> =>
        renderValue(format === 'table' ? 'yaml' : format, options.omitDefaults === true ? await shorten(value) : value);
      if (options.revision !== undefined) {
        if (!isFullConfig) throw new CliError(EXIT.usage, '--revision is for `get config` only');
        const previous = await client.get('GET /v1/config/history/:revision', {
          params: { revision: options.revision },
          query,
        });
        return show(await render(previous.config));
      }
      const response = await client.callResource('GET', path, { query });
      if (path.startsWith('/v1/secrets')) return show(await render(await withOwners(client, response.body, query)));
      const isFile = isFullConfig && format !== 'json';
      const apps = isFile && options.withApps !== true ? await readOwned(client, Number(response.revision), query) : [];
      if (isFile) await showOrigin(client, response.revision, query);
      if (apps.length === 0) show(await render(response.body));
      else {
        const { withoutOwned } = await import('@flotilla/shared/apps');
        show(`# Apps are left out, and apply leaves them alone. To see them too, add --with-apps.`);
        show(await render(withoutOwned(response.body as Config, apps)));
      }
      if (!isFullConfig && response.revision !== null && process.stderr.isTTY)
        remark(`# revision ${response.revision}`);
    })
    .examples(
      'get config > cluster.yaml',
      'get config --omit-defaults',
      'get config --revision 42',
      'get app shop > shop.yaml',
      'get pools api',
      'get backends api/b1 --output json',
    );
}

/** `body` is a secret, or a list of them. */
async function withOwners(client: ApiClient, body: unknown, query: Query): Promise<object> {
  const owners = await readOwners(client, 'secret', query);
  const described = (secret: SecretConfig) => ({ ...secret, ...owners.get(secret.name) });
  const found = body as SecretConfig | { readonly items: readonly SecretConfig[] };
  return 'items' in found ? { ...found, items: found.items.map(described) } : described(found);
}

interface GetOptions {
  readonly omitDefaults?: boolean;
  readonly withApps?: boolean;
  readonly local?: boolean;
  readonly revision?: number;
}

/** Prints the revision comment that `apply` uses to detect later changes. */
async function showOrigin(client: ApiClient, revision: string | null, query: Query): Promise<void> {
  const { items } = await client.get('GET /v1/config/history', { query });
  const item = items.find((entry) => entry.revision === Number(revision));
  if (item !== undefined) show(revisionLine(item));
}

export function deleteCommand(): Command {
  const remove = apiCommand('delete', 'Delete an app, listener, route, pool, backend, certificate or secret')
    .argument('<kind>', 'apps, listeners, routes, pools, backends, certificates or secrets')
    .argument('<name>', 'resource name; for backends, POOL/ID; for routes, LISTENER/NAME; for apps, also a host')
    .option('-y, --yes', 'do not ask for confirmation (implied without a terminal)')
    .addOption(waitOption());
  return withGuardOptions(remove)
    .run(async (context, kind: string, name: string, options: GuardOptions & { yes?: boolean }) => {
      const { client } = context;
      const app = appName(kind, name);
      if (app !== null) return (await loadOperateApp()).deleteApp(context, app, options);
      const path = resourcePath(kind, kind === 'backends' ? await findBackend(client, poolAndBackend(name)) : name);
      const query = joinQueries({ wait: options.wait }, await guardQuery(client, options));
      await confirmOnTerminal(`Delete ${kind.replace(/s$/, '')} ${name}?`, options);
      const guarding = { ...options, item: decodeURIComponent(path).replace('/v1/', '').replaceAll('/', '.') };
      const body = await whenDeleted(client, client.callResource('DELETE', path, { query }), guarding);
      remarkWarnings(body);
      const concerns = path.includes('/backends/')
        ? (pool: string) => path.startsWith(`/v1/pools/${pool}/`)
        : undefined;
      const sentence = body.changed ? `revision ${body.revision}` : 'already deleted';
      await showWritten(context, sentence, body, { ...guarding, concerns });
    })
    .examples('delete app shop', 'delete backends api/b3', 'delete listeners web');
}

export function routeCommand(): Command {
  const put = apiCommand('route', 'Add or replace one route of a listener')
    .argument('<listener/name>', 'the listener, and the name of the route or its host if it has no name')
    .argument('<route>', 'the whole route, as YAML or JSON')
    .option('--before <name>', 'put the route before this one')
    .option('--force', 'add the route even if it takes requests from a protected route')
    .addOption(waitOption());
  type Options = GuardOptions & { readonly wait: string; readonly before?: string; readonly force?: true };
  return withGuardOptions(put)
    .run(async (context, target: string, yaml: string, options: Options) => {
      const { client } = context;
      const params = routeParams(target);
      const { wait, before, force } = options;
      const query = joinQueries({ wait, before, force }, await guardQuery(client, options));
      // The server parses the route, so any of its words may be the name of a pool.
      const words = new Set(yaml.split(/[^\w./-]+/));
      const concerns = (pool: string): boolean => words.has(pool);
      const guarding = { ...options, concerns, item: `listeners.${params.listener}.routes.${params.name}` };
      const { body } = await client.call('PUT /v1/listeners/:listener/routes/:name', { params, query, yaml });
      remarkWarnings(body);
      await showWritten(context, body.changed ? `revision ${body.revision}` : 'no changes', body, guarding);
    })
    .examples("route web/cart '{match: {pathPrefix: /cart}, pool: api}'");
}

export function weightCommand(): Command {
  return apiCommand('weight', 'Set the weight of a backend')
    .argument('<pool/backend>', 'backend, e.g. api/b1 or 10.0.0.11:8082', poolAndBackend)
    .argument('<weight>', '0 (no new requests) to 1000', numberBetween(0, WEIGHT_MAX))
    .addOption(waitOption())
    .run(async (context, target: string, weight: number, options: { wait: string }) => {
      const params = backendParams(await findBackend(context.client, target));
      const { body } = await context.client.call('PATCH /v1/pools/:pool/backends/:name', {
        params,
        query: { wait: options.wait },
        body: { weight },
      });
      const sentence = `revision ${body.revision}: ${target} has weight ${weight}`;
      await showWritten(context, sentence, body, {
        ...options,
        guard: false,
        concerns: (pool) => pool === params.pool,
      });
    })
    .examples('weight api/b1 50', 'weight api/b1 0   # no new requests to b1');
}

/** Argument parser that requires the form POOL/BACKEND, or an address. */
function poolAndBackend(text: string): string {
  if (!/^[^/]+\/[^/]+$/.test(text) && !hasAddress(text))
    throw new InvalidArgumentError('must be POOL/BACKEND, e.g. api/b1');
  return text;
}
