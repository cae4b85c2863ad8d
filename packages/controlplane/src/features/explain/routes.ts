/** `GET /v1/explain`: where a request would be sent, and why. */
import { isIP } from 'node:net';
import { type ExplainRequest, type Explanation, FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fresh, idParameter, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';

const EXPLAIN_HEADERS_MAX = 64;

export interface ExplainContext extends ApiContext {
  /** Gives the same result on every node at the same revision. Throws NOT_FOUND for an unknown listener. */
  explain(request: ExplainRequest): Promise<Explanation>;
}

const text = (maxLength: number, description: string) => Type.String({ minLength: 1, maxLength, description });
const header = Type.String({ maxLength: 8_192, pattern: "^[!#$%&'*+.^_`|~0-9A-Za-z-]+:" });
const ExplainQuery = closed({
  ...ReadQuery.properties,
  listener: idParameter,
  method: Type.Optional(text(32, 'Default: GET.')),
  host: Type.Optional(text(280, 'Host header of the request.')),
  path: Type.Optional(text(8_192, 'Path and query; default: /.')),
  clientIp: Type.Optional(text(64, 'Address of the client.')),
  header: Type.Optional(Type.Union([Type.Array(header, { maxItems: EXPLAIN_HEADERS_MAX }), header])),
});
export function explainRoutes(app: FastifyInstance, context: ExplainContext): void {
  addRoute(
    app,
    'GET /v1/explain',
    {
      config: { role: 'viewer' },
      schema: {
        tags: ['observation'],
        summary: 'Show where a request would be sent, and why',
        querystring: ExplainQuery,
      },
    },
    async (request, reply) => {
      await fresh(context, request, reply);
      return context.explain(parseExplainRequest(request));
    },
  );
}

function parseExplainRequest(request: FastifyRequest): ExplainRequest {
  const query = request.query as {
    readonly listener: string;
    readonly method?: string;
    readonly host?: string;
    readonly path?: string;
    readonly clientIp?: string;
    readonly header?: string | readonly string[];
  };
  const { listener, method = 'GET', host = '', path = '/', clientIp = '127.0.0.1' } = query;
  if (isIP(clientIp) === 0) throw new FlotillaError('BAD_REQUEST', `clientIp: "${clientIp}" is not an IP address`);
  if (!path.startsWith('/')) throw new FlotillaError('BAD_REQUEST', 'path must start with /');
  const headers = [query.header ?? []].flat().map((line) => {
    const colon = line.indexOf(':');
    return { name: line.slice(0, colon).toLowerCase(), value: line.slice(colon + 1).trim() };
  });
  return { listener, method, host: host.toLowerCase(), path, clientIp, headers };
}
