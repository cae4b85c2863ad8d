/** The routes that describe certificates without their PEM text. */
import { FlotillaError } from '@flotilla/shared';
import { certificatesOf } from '@flotilla/shared/runtime';
import { closed, id } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { hasCurrentCopy } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { chainEntry } from './describe-chain.ts';
import { servedPem, type StatusList } from './status-list.ts';

export function statusRoutes(app: FastifyInstance, context: ApiContext, statusList: StatusList): void {
  const routes = routeGroup(app, context, 'observation');
  routes.read('GET /v1/certificate-status', {
    summary: 'List the names, expiry, renewal and users of all certificates; 304 if `If-None-Match` is current',
    async handle(host, request, reply) {
      const { json, etag } = await statusList.read(() => host.state);
      void reply.header('etag', etag);
      if (hasCurrentCopy(request, etag)) return reply.code(304).send();
      return reply.type('application/json; charset=utf-8').send(json);
    },
  });

  routes.read('GET /v1/certificate-status/:name/chain', {
    summary: 'Describe each certificate of a served chain or a CA bundle',
    params: closed({ name: id('The name of the certificate.') }),
    handle({ state }, request) {
      const { name } = request.params as { readonly name: string };
      if (!state.certificates.has(name)) throw new FlotillaError('NOT_FOUND', `there is no certificate ${name}`);
      return { items: certificatesOf(servedPem(state, name)?.certPem ?? '').map(chainEntry) };
    },
  });
}
