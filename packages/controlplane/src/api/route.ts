/** Registers a JSON endpoint, so that the type checker compares its handler with the response schema. */
import type { ApiResponse, Endpoint } from '@flotilla/shared';
import type { FastifyInstance, FastifyReply, FastifyRequest, HTTPMethods, RouteShorthandOptions } from 'fastify';

/** JSON text of a `T`, for handlers that serialize their own response. */
export type Serialized<T> = string & { readonly serialized?: T };

/** A handler returns the reply if it has sent the response itself, for example with another status or media type. */
export type RouteResult<E extends Endpoint> = ApiResponse<E> | Serialized<ApiResponse<E>> | FastifyReply;

export function addRoute<E extends Endpoint>(
  app: FastifyInstance,
  endpoint: E,
  options: RouteShorthandOptions,
  handler: (request: FastifyRequest, reply: FastifyReply) => RouteResult<E> | Promise<RouteResult<E>>,
): void {
  const [method, url] = endpoint.split(' ') as [HTTPMethods, string];
  app.route({ ...options, method, url, handler });
}
