/** Turns an endpoint of the API, such as `GET /v1/pools/:name`, and its parameters into a method and a path. */
import type { Endpoint } from '@flotilla/shared';

/** The names of the `:name` segments in an endpoint. */
type ParamName<E extends string> = E extends `${string}/:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Tail}`
    ? Name | ParamName<`/${Tail}`>
    : Rest
  : never;

/** Query parameters, of which undefined ones are omitted, or a query string that is already encoded. */
export type Query = Readonly<Record<string, string | number | boolean | undefined>> | string;

/** The arguments that follow the endpoint in a call. `params` is required if and only if the path has parameters. */
export type EndpointArgs<E extends Endpoint, Options> = [ParamName<E>] extends [never]
  ? [options?: Options & { readonly params?: never }]
  : [options: Options & { readonly params: Readonly<Record<ParamName<E>, string | number>> }];

export function resolveEndpoint(
  endpoint: Endpoint,
  params: Readonly<Record<string, string | number>> = {},
): { readonly method: string; readonly path: string } {
  const [method = '', pattern = ''] = endpoint.split(' ');
  return { method, path: pattern.replaceAll(/:(\w+)/g, (_, name: string) => encodeURIComponent(params[name] ?? '')) };
}

/** Appends the query to a path, which may already have one. */
export function withQuery(path: string, query: Query = ''): string {
  const text = queryString(query);
  return text === '' ? path : `${path}${path.includes('?') ? '&' : '?'}${text}`;
}

export const joinQueries = (...queries: readonly Query[]): string =>
  queries
    .map(queryString)
    .filter((text) => text !== '')
    .join('&');

function queryString(query: Query): string {
  if (typeof query === 'string') return query;
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, String(value));
  return search.toString();
}

/** The query of a read that uses the node's own state instead of going through the leader. */
export const LOCAL_READ = { consistency: 'local' } as const;
