/**
 * Re-encrypts all private keys with the newest encryption key, one certificate at a time. The certificates do not
 * change, so traffic is unaffected.
 */
import type { FastifyInstance } from 'fastify';
import { addRoute } from '../../api/route.ts';
import type { Draft } from '../../host/cluster-host.ts';
import { sealedWith } from '../../secrets/keyring.ts';
import { sealDraft } from '../../secrets/seal-draft.ts';
import type { ApiContext } from '../../api/context.ts';
import { conditions, fresh, NoQuery } from '../../api/exchange.ts';

export function resealRoutes(app: FastifyInstance, context: ApiContext): void {
  addRoute(
    app,
    'POST /v1/certificates/reseal',
    {
      config: { role: 'admin' },
      schema: {
        tags: ['configuration'],
        summary: 'Encrypt all private keys with the newest key',
        querystring: NoQuery,
      },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const { keyring } = context.sealing;
      const { author, source } = conditions(request, host, () => true);
      const resealed: string[] = [];
      for (const [name, { keyPem }] of [...host.state.certificates.entries()]) {
        if (keyPem === '' || keyring.currentId === null || sealedWith(keyPem) === keyring.currentId) continue;
        const draft: Draft = { type: 'resource.patch', kind: 'certificate', name, patch: { keyPem } };
        // The precondition prevents overwriting a concurrent change.
        const ifMatch = host.revision;
        await host.propose({ ...sealDraft(context.sealing, draft), author, source, ifMatch } as Draft);
        resealed.push(name);
      }
      return { keyId: keyring.currentId, resealed, revision: host.revision };
    },
  );
}
