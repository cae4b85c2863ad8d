/** The API routes that show and change who owns a secret or certificate, and which apps may use it. */
import { closed, oneOf } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../../../api/context.ts';
import { idParameter, list, originOf } from '../../../api/exchange.ts';
import { routeGroup } from '../../../api/route.ts';
import { type OwnerChange, OwnerChangeSchema } from '../../configuration/state/index.ts';
import type { OwnerSet } from '../state/commands.ts';

export function ownerRoutes(app: FastifyInstance, context: ApiContext): void {
  const routes = routeGroup(app, context, 'apps');
  routes.read('GET /v1/owners', {
    summary: 'List the owner, the allowed apps and the users of each secret and certificate',
    handle: async (host, request) => list(host, request, (await import('./list.ts')).listOwnedItems(host.state)),
  });
  routes.add('PATCH /v1/owners/:kind/:name', {
    summary: 'Move a secret or certificate, or change the apps that may use it',
    params: closed({ kind: oneOf(['secret', 'certificate']), name: idParameter }),
    body: OwnerChangeSchema,
    async handle(request) {
      const item = { ...(request.params as OwnerSet['item']) };
      const ownership = request.body as OwnerChange;
      const host = context.host();
      const { checkOwnership } = await import('./checks.ts');
      await host.read('linearizable');
      checkOwnership(host.state, item, ownership);
      const { changed } = await host.propose({ type: 'owner.set', item, ownership, ...originOf(request) });
      return { changed };
    },
  });
}
