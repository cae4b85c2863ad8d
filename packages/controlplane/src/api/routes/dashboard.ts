/**
 * Serves the dashboard's files from memory. They require no token: the dashboard is an ordinary API client and sends a
 * token with its own requests.
 */
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';

/** Forbids third-party resources, inline scripts and styles, and framing. */
const DASHBOARD_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/** The policy for Swagger UI, which needs inline styles. */
export const API_PAGE_POLICY =
  "default-src 'self'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'";

/** Browsers accept gzip, but a proxy in between may remove the header or refuse the coding with `q=0`. */
const ACCEPTS_GZIP = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i;

export function dashboardRoutes(app: FastifyInstance, context: ApiContext): void {
  for (const { path, type, body, isAsset } of context.pages) {
    app.get(path, { schema: { hide: true } }, async (request, reply) => {
      void reply
        .type(type)
        .header('cache-control', isAsset ? 'max-age=31536000, immutable' : 'no-cache')
        .header('x-content-type-options', 'nosniff')
        .header('referrer-policy', 'no-referrer')
        .header('content-security-policy', DASHBOARD_POLICY);
      if (!isAsset) return body;
      void reply.header('vary', 'accept-encoding');
      if (!ACCEPTS_GZIP.test(request.headers['accept-encoding'] ?? '')) return promisify(gunzip)(body);
      void reply.header('content-encoding', 'gzip');
      return body;
    });
  }
}
