/** The API routes that check, reload and replace the credentials of the cluster. */
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { NoQuery, originOf } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { CALL_FIELD } from '../../rpc/node-identity.ts';
import { advanceRotation, type StepRequest, viewOf } from './advance-rotation.ts';
import { tokenId } from './fingerprints.ts';
import { allReports, AS_MEMBER, currentHost, memberReplicas } from './members.ts';
import { neededKeyIds, reseal } from './reseal.ts';
import { checkRestart } from './restart-check.ts';
import { type RotationServices, StartBody, type StartRequest, startRotation } from './start-rotation.ts';
import { unfinishedRotation } from './state/rotation.ts';
import { sealTransfer } from './transfer.ts';

const hex = Type.String({ pattern: '^[0-9a-f]{1,256}$' });

const StepBody = closed({ id: Type.String({ maxLength: 64 }) });

const forAdmins = (summary: string, schema: object = {}) =>
  ({ config: { role: 'admin' }, schema: { tags: ['cluster'], summary, querystring: NoQuery, ...schema } }) as const;

export function credentialRoutes(app: FastifyInstance, services: RotationServices): void {
  const { node, own, survey } = services;
  addRoute(app, 'GET /v1/credentials', forAdmins("Internal: the fingerprints of this node's credentials"), () =>
    own.inspect(),
  );
  addRoute(
    app,
    'POST /v1/credentials/reload',
    forAdmins('Internal: store and load the credentials of a rotation'),
    ({ headers, method, url }) =>
      own.reload(node.identity.verifiedClaim(String(headers[CALL_FIELD]), { method, path: url })?.from),
  );
  addRoute(
    app,
    'GET /v1/restart-check',
    { ...forAdmins('Check whether each member would return after a restart'), config: { role: 'viewer' } },
    async () => ({ items: checkRestart(await survey('inspect'), neededKeyIds(node.gate.host().state)) }),
  );
  addRoute(
    app,
    'POST /v1/certificates/reseal',
    forAdmins('Encrypt all private keys and secrets with the newest key', { tags: ['configuration'] }),
    async (request) => {
      const host = await currentHost(node);
      return reseal(host, node.api.sealing.keyring, allReports(await survey('reload')), originOf(request));
    },
  );
  addRoute(
    app,
    'POST /v1/rotation',
    forAdmins('Start or resume the rotation of credentials', { body: StartBody }),
    async (request) => viewOf(node, await startRotation(services, request.body as StartRequest, originOf(request))),
  );
  addRoute(
    app,
    'POST /v1/rotation/steps',
    forAdmins('Complete the current phase of a rotation', { body: StepBody }),
    (request) => {
      const token = request.headers.authorization?.split(' ').at(-1) ?? '';
      return advanceRotation(
        services,
        { ...(request.body as StepRequest), tokenId: tokenId(token) },
        originOf(request),
      );
    },
  );
  addRoute(app, 'DELETE /v1/rotation', forAdmins('End a rotation and leave all files as they are'), async (request) => {
    const host = await currentHost(node);
    const id = unfinishedRotation(host.state)?.id;
    if (id !== undefined) await host.propose({ type: 'rotation.advance', id, phase: 'aborted', ...originOf(request) });
    return { aborted: id !== undefined };
  });
  addRoute(
    app,
    'POST /v1/rotation/transfers',
    forAdmins('Internal: pass a new credential to a member', {
      querystring: closed({ fingerprint: hex, publicKey: hex }),
    }),
    async ({ headers, method, url, query }) => {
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
  );
}
