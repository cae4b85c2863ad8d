/**
 * Serves the dashboard's files from memory. They require no token: the dashboard is an ordinary API client and sends a
 * token with its own requests.
 */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';

/** Forbids third-party resources, inline scripts and styles, and framing. */
const DASHBOARD_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/** The policy for Swagger UI, which needs inline styles. */
export const API_PAGE_POLICY =
  "default-src 'self'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'";

export function dashboardRoutes(app: FastifyInstance, context: ApiContext): void {
  for (const { path, type, body } of context.pages) {
    app.get(path, { schema: { hide: true } }, (_request, reply) =>
      reply
        .type(type)
        .header('cache-control', 'no-cache')
        .header('x-content-type-options', 'nosniff')
        .header('referrer-policy', 'no-referrer')
        .header('content-security-policy', DASHBOARD_POLICY)
        .send(body),
    );
  }
}
