/** The route from which the leader fetches this node's responses for a guard. */
import type { NodeResponses } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';

const ROUTES_MAX_CHARS = 12_000;
const POSITION_MAX_CHARS = 64;

/** Returns the responses of some routes on this node since a position. */
export type OwnResponses = (routes: readonly string[], after: string) => NodeResponses;

export function responseRoutes(app: FastifyInstance, context: NodeServices['api'], own: OwnResponses): void {
  routeGroup(app, context, 'observation').add('GET /v1/traffic/responses', {
    summary: 'Latest responses of some routes on this node, for calls between nodes',
    role: 'viewer',
    querystring: closed({
      routes: Type.Optional(Type.String({ maxLength: ROUTES_MAX_CHARS, description: '`listener/route ID,…`' })),
      after: Type.Optional(
        Type.String({ maxLength: POSITION_MAX_CHARS, description: 'The `position` of the previous response.' }),
      ),
    }),
    handle(request) {
      const { routes = '', after = '' } = request.query as { readonly routes?: string; readonly after?: string };
      return own(routes.split(','), after);
    },
  });
}
