/** Lets a deployment outlive the node that it was started with. */
import type { ApiResponse } from '@flotilla/shared';
import { exposesToken } from '../../../client/index.ts';
import type { ApiContext } from '../../../command-base/index.ts';

const SPARE_SERVERS_MAX_COUNT = 5;

type Member = Pick<ApiResponse<'GET /v1/members'>['items'][number], 'alive' | 'witness' | 'api' | 'incarnation'>;

/**
 * Adds the other members to the client. From this machine, an advertised address may lead nowhere or to another cluster,
 * so each is verified. The token of a local node is used only with TLS, which authenticates the member before it is sent.
 */
export async function addSpareServers(context: ApiContext, members: readonly Member[]): Promise<void> {
  const { client, clientOf, servers } = context;
  const spares = members.filter(({ alive, witness }) => alive && !witness).slice(0, SPARE_SERVERS_MAX_COUNT);
  await Promise.allSettled(
    spares.map(async ({ api, incarnation }) => {
      const server = new URL(`${servers[0]?.protocol}//${api}`);
      if (client.token && exposesToken(server)) return;
      const spare = server.protocol === 'https:' ? client.withServer(server) : clientOf(api);
      const { node } = await spare.once('GET /v1/status');
      if (node.incarnation === incarnation) client.addServer(server);
    }),
  );
}
