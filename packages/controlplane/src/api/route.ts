/** Registers JSON endpoints, so that the type checker compares each handler with the response schema. */
import type { ApiResponse, Endpoint } from '@flotilla/shared';
import type {
  FastifyContextConfig,
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  FastifySchema,
  HTTPMethods,
  RouteShorthandOptions,
} from 'fastify';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { ApiContext } from './context.ts';
import { fresh, NoQuery, ReadQuery, type Serialized } from './exchange.ts';

/** A handler returns the reply if it has sent the response itself, for example with another status or media type. */
type RouteResult<E extends Endpoint> = ApiResponse<E> | Serialized<ApiResponse<E>> | FastifyReply;

export interface RouteParts extends FastifySchema, Pick<RouteShorthandOptions, 'bodyLimit' | 'preValidation'> {
  /** A `public` route does not authenticate its caller. */
  readonly role?: NonNullable<FastifyContextConfig['role']> | 'public';
  /** With null, the route ignores query parameters instead of validating them. */
  readonly querystring?: object | null;
}

interface Route<E extends Endpoint, Arguments extends unknown[]> extends RouteParts {
  readonly summary: string;
  readonly handle: (...args: Arguments) => RouteResult<E> | Promise<RouteResult<E>>;
}

/** `tag` is the section of the API reference, unless a route has `tags` of its own. */
export function routeGroup(app: FastifyInstance, context: ApiContext, tag: string) {
  /** By default, a route needs the role `admin` and accepts no query parameters. */
  function add<E extends Endpoint>(endpoint: E, route: Route<E, [FastifyRequest, FastifyReply]>): void {
    const { role = 'admin', querystring = NoQuery, bodyLimit, preValidation, handle, ...schema } = route;
    const [method, url] = endpoint.split(' ') as [HTTPMethods, string];
    app.route({
      method,
      url,
      schema: { tags: [tag], ...(querystring !== null && { querystring }), ...schema },
      ...(role !== 'public' && { config: { role } }),
      ...(bodyLimit !== undefined && { bodyLimit }),
      ...(preValidation !== undefined && { preValidation }),
      handler: handle,
    });
  }

  /** Adds a route for viewers. Its handler runs once the state has the consistency that the request asks for. */
  function read<E extends Endpoint>(endpoint: E, route: Route<E, [ClusterHost, FastifyRequest, FastifyReply]>): void {
    add(endpoint, {
      role: 'viewer',
      querystring: ReadQuery,
      ...route,
      handle: async (request, reply) => route.handle(await fresh(context, request, reply), request, reply),
    });
  }

  return { add, read };
}
