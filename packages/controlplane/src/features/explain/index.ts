/**
 * Explains the path of a request: its DNS name, virtual address, route, pool and backend.
 * @dependsOn blocks, configuration, health, sessions, sites, steering
 */
import { isIP } from 'node:net';
import { type ExplainRequest, FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { idParameter, ReadQuery } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { blockOf } from '../blocks/index.ts';
import { explainSite } from '../sites/index.ts';
import { explainLocally } from './explain.ts';

const EXPLAIN_HEADERS_MAX = 64;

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

/** Gives the same result on every node at the same revision. */
export const explain: Feature = ({ api, links, gate }) => ({
  routes: (app) =>
    routeGroup(app, api, 'observation').read('GET /v1/explain', {
      summary: 'Show where a request would be sent, and why',
      querystring: ExplainQuery,
      async handle(_host, request) {
        const { member } = gate;
        const given = parseExplainRequest(request.query as Static<typeof ExplainQuery>);
        const explanation = explainLocally(links, member, given);
        const site = member && (await explainSite(member, explanation.resolvedBy?.name ?? '', given.clientIp));
        const isKernel = member?.host.state.listeners.get(given.listener)?.engine === 'kernel';
        const block = member === null || isKernel ? null : blockOf(member, given.clientIp);
        return { ...explanation, ...(site && { site }), ...(block && { block }) };
      },
    }),
});

function parseExplainRequest(query: Static<typeof ExplainQuery>): ExplainRequest {
  const { listener, method = 'GET', host = '', path = '/', clientIp = '127.0.0.1' } = query;
  if (isIP(clientIp) === 0) throw new FlotillaError('BAD_REQUEST', `clientIp: "${clientIp}" is not an IP address`);
  if (!path.startsWith('/')) throw new FlotillaError('BAD_REQUEST', 'path must start with /');
  const headers = [query.header ?? []].flat().map((line) => {
    const colon = line.indexOf(':');
    return { name: line.slice(0, colon).toLowerCase(), value: line.slice(colon + 1).trim() };
  });
  return { listener, method, host: host.toLowerCase(), path, clientIp, headers };
}
