/** The routes that make a node send a test, or a message that the leader cannot deliver itself. */
import { randomBytes } from 'node:crypto';
import { type ApiResponse, FlotillaError } from '@flotilla/shared';
import { closed, id } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import { SEND_TIMEOUT_MS } from './limits.ts';
import type { Sender } from './sender.ts';
import { configuredReceivers, createMessage, queueOf } from './state/outbox.ts';

type TestResponse = ApiResponse<'POST /v1/notifications/test'>;

const FORWARD_TIMEOUT_MS = 2 * SEND_TIMEOUT_MS;

const TestBody = closed({
  urlSecret: Type.Optional(id('Tests only the webhook with this secret.')),
  node: Type.Optional(id('The node that sends. The default is the leader, or without one the node that is called.')),
});

const RelayBody = closed({
  urlSecret: id('The secret of the webhook.'),
  id: Type.String({ description: 'A message that waits for the webhook. A heartbeat needs none.' }),
});

export function addNotificationRoutes(app: FastifyInstance, api: ApiContext, sender: Sender): void {
  const routes = routeGroup(app, api, 'cluster');
  routes.add('POST /v1/notifications/relay', {
    summary: 'Internal: deliver a message for the leader',
    role: 'operator',
    body: RelayBody,
    handle(request) {
      const { state } = api.host();
      const { urlSecret, id: messageId } = request.body as Type.Static<typeof RelayBody>;
      const isHeartbeat = configuredReceivers(state).some(
        (item) => item.urlSecret === urlSecret && item.format === 'heartbeat',
      );
      const message = isHeartbeat
        ? createMessage('', 0, {})
        : queueOf(state, urlSecret).find((item) => item.id === messageId);
      if (message === undefined) throw new FlotillaError('NOT_FOUND', 'no such message waits for this webhook');
      return sender.send(state, urlSecret, message);
    },
  });
  routes.add('POST /v1/notifications/test', {
    summary: 'Send a test to the webhooks',
    role: 'operator',
    body: TestBody,
    async handle(request) {
      const host = api.host();
      const body = request.body as { urlSecret?: string; node?: string };
      const { leader, quorum } = host.status();
      const node = body.node ?? (leader !== null && quorum ? nameOf(leader) : api.nodeId);
      if (node === api.nodeId) return sendTest(host, sender, body.urlSecret);
      const call = { method: 'POST', path: '/v1/notifications/test', caller: callerOf(request) } as const;
      const forwarded = { ...call, body: { ...body, node }, timeoutMs: FORWARD_TIMEOUT_MS };
      return (await api.callMember(node, forwarded)) as TestResponse;
    },
  });
}

async function sendTest(host: ClusterHost, sender: Sender, only: string | undefined): Promise<TestResponse> {
  const webhooks = configuredReceivers(host.state).filter(({ urlSecret }) => (only ?? urlSecret) === urlSecret);
  if (webhooks.length === 0)
    throw new FlotillaError('CONFLICT', only === undefined ? 'there is no webhook' : `no webhook uses "${only}"`, {
      hint: 'Store its URL with `flotilla secrets set NAME`, and add it to `settings.notify`.',
    });
  const message = { ...createMessage(`test-${randomBytes(6).toString('hex')}`, Date.now(), {}), testFrom: host.nodeId };
  const items = webhooks.map(async ({ urlSecret, format }) => {
    const { error } = await sender.send(host.state, urlSecret, message);
    const row = host.state.webhooks.get(urlSecret);
    const isRepaired = error === null && row !== undefined && (row.error !== null || row.droppedCount > 0);
    // Only the leader's success shows that deliveries work again. The test has passed even if this is not committed.
    if (isRepaired && host.status().role === 'leader')
      await host
        .proposeOwn({ type: 'cluster.delivery', webhook: urlSecret, id: message.id, error, isDropped: false })
        .catch(() => undefined);
    return { urlSecret, format, error };
  });
  return { node: host.nodeId, id: message.id, items: await Promise.all(items) };
}
