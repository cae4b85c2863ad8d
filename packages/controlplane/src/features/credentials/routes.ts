/** The API routes that check, reload and replace the credentials of the cluster. */
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { CALL_FIELD } from '../../rpc/node-identity.ts';
import { advanceRotation, viewOf } from './advance-rotation.ts';
import { tokenId } from './fingerprints.ts';
import { allReports, AS_MEMBER, currentHost, memberReplicas } from './members.ts';
import { neededKeyIds, reseal } from './reseal.ts';
import { checkRestart } from './restart-check.ts';
import { type RotationServices, StartBody, type StartRequest, startRotation } from './start-rotation.ts';
import { unfinishedRotation } from './state/rotation.ts';
import { sealTransfer } from './transfer.ts';

const hex = Type.String({ pattern: '^[0-9a-f]{1,256}$' });

const StepBody = closed({ id: Type.String({ maxLength: 64 }) });

export function credentialRoutes(app: FastifyInstance, services: RotationServices): void {
  const { node, own, survey } = services;
  const routes = routeGroup(app, node.api, 'cluster');
  routes.add('GET /v1/credentials', {
    summary: "Internal: the fingerprints of this node's credentials",
    handle: () => own.inspect(),
  });
  routes.add('POST /v1/credentials/reload', {
    summary: 'Internal: store and load the credentials of a rotation',
    handle: ({ headers, method, url }) =>
      own.reload(node.identity.verifiedClaim(String(headers[CALL_FIELD]), { method, path: url })?.from),
  });
  routes.add('GET /v1/restart-check', {
    role: 'viewer',
    summary: 'Check whether each member would return after a restart',
    handle: async () => ({ items: checkRestart(await survey('inspect'), neededKeyIds(node.gate.host().state)) }),
  });
  routes.add('POST /v1/certificates/reseal', {
    summary: 'Encrypt all private keys and secrets with the newest key',
    tags: ['configuration'],
    async handle(request) {
      const host = await currentHost(node);
      return reseal(host, node.api.sealing.keyring, allReports(await survey('reload')), originOf(request));
    },
  });
  routes.add('POST /v1/rotation', {
    summary: 'Start or resume the rotation of credentials',
    body: StartBody,
    handle: async (request) =>
      viewOf(node, await startRotation(services, request.body as StartRequest, originOf(request))),
  });
  routes.add('POST /v1/rotation/steps', {
    summary: 'Complete the current phase of a rotation',
    body: StepBody,
    handle(request) {
      const token = request.headers.authorization?.split(' ').at(-1) ?? '';
      return advanceRotation(services, (request.body as { id: string }).id, tokenId(token), originOf(request));
    },
  });
  routes.add('DELETE /v1/rotation', {
    summary: 'End a rotation and leave all files as they are',
    async handle(request) {
      const host = await currentHost(node);
      const id = unfinishedRotation(host.state)?.id;
      if (id !== undefined)
        await host.propose({ type: 'rotation.advance', id, phase: 'aborted', ...originOf(request) });
      return { aborted: id !== undefined };
    },
  });
  routes.add('POST /v1/rotation/transfers', {
    summary: 'Internal: pass a new credential to a member',
    querystring: closed({ fingerprint: hex, publicKey: hex }),
    async handle({ headers, method, url, query }) {
      const { fingerprint, publicKey } = query as Record<'fingerprint' | 'publicKey', string>;
      const host = await currentHost(node);
      const rotation = unfinishedRotation(host.state);
      const item = rotation?.items.find(({ next }) => next === fingerprint);
      const entries = item && own.entriesOf(item);
      if (rotation === undefined || entries === undefined)
        throw new FlotillaError('NOT_FOUND', 'this node does not have that credential');
      const claim = node.identity.verifiedClaim(String(headers[CALL_FIELD]), { method, path: url });
      const replica = host.state.members.get(claim?.from ?? '')?.replica ?? '';
      if (
        claim?.actor !== AS_MEMBER.actor ||
        !rotation.replicas.includes(replica) ||
        !memberReplicas(host).includes(replica)
      )
        throw new FlotillaError('FORBIDDEN', 'only the members that began this rotation receive its credentials');
      return sealTransfer(entries, publicKey);
    },
  });
}
