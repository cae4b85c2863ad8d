/** The API routes that create and revoke join tokens, and the one that trades a token for the cluster's credentials. */
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { idParameter, type RequestOrigin } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { admit, createJoinToken, type EnrollmentRequest, revokeJoinTokens } from './admission.ts';

const TTL_MIN_MS = 1_000;
const TTL_MAX_MS = 365 * 86_400_000;

const TokenBody = closed({
  ttlMs: Type.Integer({ minimum: TTL_MIN_MS, maximum: TTL_MAX_MS, description: 'The token expires after this time.' }),
});
const EnrollmentBody = closed({
  secret: Type.String({ maxLength: 200, description: 'The secret part of a join token.' }),
  id: idParameter,
  nowMs: Type.Integer({ description: 'The clock of the new machine, in milliseconds since 1970.' }),
});

const originOf = (request: FastifyRequest): RequestOrigin => ({
  author: request.caller?.actor ?? 'join-token',
  source: request.ip,
});

export function enrollmentRoutes(app: FastifyInstance, node: NodeServices): void {
  const routes = routeGroup(app, node.api, 'cluster');
  routes.add('POST /v1/join-tokens', {
    summary: 'Create a token for flotilla join',
    body: TokenBody,
    handle: (request) => createJoinToken(node, (request.body as { ttlMs: number }).ttlMs, originOf(request)),
  });
  routes.add('DELETE /v1/join-tokens', {
    summary: 'Revoke all join tokens',
    handle: async (request) => ({ revoked: await revokeJoinTokens(node, originOf(request)) }),
  });
  // The route is public, because the join token in the body is its credential.
  routes.add('POST /v1/enrollments', {
    summary: "Internal: trade a join token for the cluster's credentials",
    role: 'public',
    body: EnrollmentBody,
    handle(request, reply) {
      void reply.header('cache-control', 'no-store');
      return admit(node, request.body as EnrollmentRequest, originOf(request));
    },
  });
}
