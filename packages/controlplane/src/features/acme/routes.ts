/** The routes that show ACME certificates, request a renewal, and tell the leader that a node serves the challenges. */
import { FlotillaError } from '@flotilla/shared';
import { closed, id } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { conditions, fresh, list } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { servesChallenges } from './served.ts';
import { blockedUntil, certificateId, nextAttemptMs } from './state/reads.ts';
import { acmeViews, dateOf, withKeyCheck } from './views.ts';

const ServedQuery = closed({
  index: Type.Integer({ minimum: 0, description: 'A log index.' }),
  keyId: Type.Optional(Type.String({ pattern: '^[0-9a-f]{8}$', description: 'The ID of an encryption key.' })),
});

export function acmeRoutes(app: FastifyInstance, { api, gate }: NodeServices): void {
  const routes = routeGroup(app, api, 'configuration');
  routes.read('GET /v1/acme/certificates', {
    tags: ['observation'],
    summary: 'List the state of ACME certificates',
    handle(host, request) {
      const views = acmeViews(host.state).map((view) => withKeyCheck(host.state, api.sealing.keyring, view));
      return list(host, request, views);
    },
  });

  routes.add('POST /v1/acme/certificates/:name/renew', {
    summary: 'Order an ACME certificate now, without waiting for its renewal time or backoff',
    params: closed({ name: id('The name of the certificate.') }),
    async handle(request, reply) {
      const host = await fresh(api, request, reply);
      const { name } = request.params as { readonly name: string };
      const acme = host.state.certificates.get(name)?.acme;
      if (acme === undefined)
        throw new FlotillaError('NOT_FOUND', `there is no certificate ${name} with acme settings`);
      const { author, source } = conditions(request, host, () => true);
      await host.propose({ type: 'acme.renew', name, author, source });
      const row = host.state.acmeCertificates.get(certificateId(acme));
      // The leader may have started the attempt already, which schedules the one after it.
      const atMs = row && nextAttemptMs(host.state, { ...row, nextAttemptMs: blockedUntil(row, acme) }, acme);
      return { name, attemptAt: dateOf(host.state, atMs ?? 0) };
    },
  });

  routes.add('GET /v1/acme/served', {
    role: 'viewer',
    tags: ['cluster'],
    summary: 'Check that this node answers ACME challenges',
    querystring: ServedQuery,
    handle(request) {
      const { index, keyId = '' } = request.query as { readonly index: number; readonly keyId?: string };
      const served = gate.member !== null && servesChallenges(gate.member, index);
      return { served, hasKey: api.sealing.keyring.has(keyId) };
    },
  });
}
