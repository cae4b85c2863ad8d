/**
 * Re-encrypts all private keys and secrets with the newest encryption key, one at a time. Their values do not
 * change, so traffic is unaffected.
 */
import { FlotillaError } from '@flotilla/shared';
import type { FastifyInstance } from 'fastify';
import { addRoute } from '../../api/route.ts';
import type { Draft } from '../../host/cluster-host.ts';
import { sealedWith } from '../../secrets/keyring.ts';
import { SEALED_FIELDS } from '../../secrets/seal-draft.ts';
import type { ApiContext } from '../../api/context.ts';
import { conditions, fresh, NoQuery } from '../../api/exchange.ts';
import { resealDrafts } from '../acme/keys.ts';
import { admit } from '../configuration/admission.ts';

export function resealRoutes(app: FastifyInstance, context: ApiContext): void {
  addRoute(
    app,
    'POST /v1/certificates/reseal',
    {
      config: { role: 'admin' },
      schema: {
        tags: ['configuration'],
        summary: 'Encrypt all private keys and secrets with the newest key',
        querystring: NoQuery,
      },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const { keyring } = context.sealing;
      const { author, source } = conditions(request, host, () => true);
      const resealed = { certificates: [] as string[], secrets: [] as string[] };
      for (const { kind, list, field } of SEALED_FIELDS) {
        // Provided keys and secrets are encrypted again by their provider.
        for (const name of (host.state.order.get(list) ?? []).toSorted()) {
          // Each row is read together with the revision, so that the precondition protects a concurrent change.
          const row: { readonly keyPem?: string; readonly value?: string } | undefined = host.state[list].get(name);
          const ifMatch = host.revision;
          const text = row?.[field] ?? '';
          if (text === '' || keyring.currentId === null || sealedWith(text, kind) === keyring.currentId) continue;
          const draft: Draft = { type: 'resource.patch', kind, name, patch: { [field]: text } };
          await host.propose({
            ...(await admit(host, context.sealing, draft)).draft,
            author,
            source,
            ifMatch,
          } as Draft);
          resealed[list].push(name);
        }
      }
      let resealedAcmeKeys = 0;
      const unreadable: string[] = [];
      for (const draft of resealDrafts(host.state, keyring, unreadable)) {
        await host.propose({ ...draft, author, source });
        resealedAcmeKeys += draft.items.length;
      }
      if (unreadable.length > 0) throw new FlotillaError('CONFLICT', `a private key of ACME ${unreadable[0]}`);
      const { certificates, secrets: resealedSecrets } = resealed;
      const { revision } = host;
      return { keyId: keyring.currentId, resealed: certificates, resealedSecrets, resealedAcmeKeys, revision };
    },
  );
}
