/** Registers the routes of a feature, with the options that most of them have in common. */
import type { Endpoint } from '@flotilla/shared';
import type { FastifyContextConfig, FastifyInstance, FastifyReply, FastifyRequest, FastifySchema } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { fresh, NoQuery, ReadQuery } from '../../api/exchange.ts';
import { addRoute, type RouteResult } from '../../api/route.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';

interface Route<E extends Endpoint, Arguments extends unknown[]> extends FastifySchema {
  readonly summary: string;
  readonly role?: NonNullable<FastifyContextConfig['role']>;
  readonly bodyLimit?: number;
  readonly handle: (...args: Arguments) => RouteResult<E> | Promise<RouteResult<E>>;
}

/** `tag` is the section of the API reference, unless a route has `tags` of its own. */
export function routeGroup(app: FastifyInstance, context: ApiContext, tag: string) {
  /** By default, a route needs the role `admin` and accepts no query parameters. */
  function add<E extends Endpoint>(endpoint: E, route: Route<E, [FastifyRequest, FastifyReply]>): void {
    const { role = 'admin', bodyLimit, handle, ...given } = route;
    const schema = { tags: [tag], querystring: NoQuery, ...given };
    addRoute(app, endpoint, { config: { role }, schema, ...(bodyLimit !== undefined && { bodyLimit }) }, handle);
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
