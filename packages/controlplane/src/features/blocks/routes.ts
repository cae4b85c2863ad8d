/** The API routes that block clients, list the blocks and lift them. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ApiResponse,
  BLOCK_ADDRESS_MAX_CHARS,
  errorText,
  FlotillaError,
  hasControlCharacters,
} from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, ForceQuery, fresh, list, originOf, ReadQuery } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { CONFIRM_TIMEOUT_MS, SERVED_SLACK_MS } from '../../limits.ts';
import { blockWarnings, parseNetworks, refuseNodes, refuseRisky } from './checks.ts';
import type { Enforcer } from './enforcer.ts';
import { blockView, CURSOR_PATTERN, pageOfBlocks } from './list.ts';
import { liveBlock } from './state/blocks.ts';
import { BLOCK_FIELDS } from './state/index.ts';

export interface BlocksContext extends ApiContext {
  /** Throws while the node is starting. */
  enforcer(): Enforcer;
}

const PAGE_DEFAULT_COUNT = 100;
const PAGE_MAX_COUNT = 10_000;
/** A slow name server must not delay a block. The addresses of the nodes are exempted whenever it responds. */
const RESOLVE_WAIT_MS = 200;

const ListQuery = closed({
  ...ReadQuery.properties,
  address: Type.Optional(
    Type.String({
      maxLength: BLOCK_ADDRESS_MAX_CHARS,
      description: 'Only blocks that overlap this address or network.',
    }),
  ),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: PAGE_MAX_COUNT, description: 'Default: 100.' })),
  after: Type.Optional(Type.String({ pattern: CURSOR_PATTERN, description: '`next` of the previous page.' })),
});
const AddBody = closed({ ...BLOCK_FIELDS, reason: Type.Optional(BLOCK_FIELDS.reason) });
const LiftBody = closed({ addresses: BLOCK_FIELDS.addresses });
const AppliedQuery = closed({ index: Type.Integer({ minimum: 0, description: 'The log index of a change.' }) });

export function blockRoutes(app: FastifyInstance, context: BlocksContext): void {
  const routes = routeGroup(app, context, 'blocks');
  routes.add('GET /v1/blocks', {
    summary: 'List blocked clients, newest first',
    role: 'operator',
    querystring: ListQuery,
    async handle(request, reply) {
      const { address, after, limit } = request.query as { address?: string; after?: string; limit?: number };
      const [overlapping] = parseNetworks(address === undefined ? [] : [address]).values();
      const host = await fresh(context, request, reply);
      const query = { overlapping, after, limit: limit ?? PAGE_DEFAULT_COUNT };
      const { items, ...page } = pageOfBlocks(host.state, context.enforcer().nowMs, query);
      return { ...list(host, request, items), ...page };
    },
  });
  routes.add('POST /v1/blocks', {
    summary: 'Refuse clients on all nodes for a time',
    role: 'operator',
    querystring: ForceQuery,
    body: AddBody,
    handle: (request) => add(context, request),
  });
  routes.add('POST /v1/blocks/lift', {
    summary: 'Lift blocks',
    role: 'operator',
    body: LiftBody,
    handle: (request) => lift(context, request),
  });
  routes.add('GET /v1/blocks/applied', {
    summary: 'Wait briefly until this node enforces a change of the blocks',
    role: 'operator',
    querystring: AppliedQuery,
    handle: async ({ query }) => ({
      applied: await context.enforcer().whenApplied((query as { index: number }).index, CONFIRM_TIMEOUT_MS),
    }),
  });
}

async function add(context: BlocksContext, request: FastifyRequest): Promise<ApiResponse<'POST /v1/blocks'>> {
  const { ttlMs, reason = '', ...body } = request.body as { addresses: string[]; ttlMs: number; reason?: string };
  if (hasControlCharacters(reason) || reason.includes('\n'))
    throw new FlotillaError('BAD_REQUEST', 'the reason must be one line without control characters');
  const networks = parseNetworks(body.addresses);
  const host = await currentHost(context);
  await Promise.race([context.enforcer().resolveNodes(), sleep(RESOLVE_WAIT_MS)]);
  const nodes = context.enforcer().nodeAddresses();
  refuseNodes(networks, nodes);
  if ((request.query as { force?: boolean }).force !== true) refuseRisky(host.state, networks);
  const addresses = [...networks.keys()];
  const { index } = await host.propose({ type: 'block.add', addresses, ttlMs, reason, ...originOf(request) });
  const { blocks, meta } = host.state;
  const until = Math.min(...addresses.map((address) => blocks.get(address)?.untilMs ?? meta.logTimeMs));
  const warnings = blockWarnings(host.state, networks, nodes);
  return { addresses, until, ...(await confirm(context, request, index)), warnings };
}

async function lift(context: BlocksContext, request: FastifyRequest): Promise<ApiResponse<'POST /v1/blocks/lift'>> {
  const networks = parseNetworks((request.body as { addresses: string[] }).addresses);
  const host = await currentHost(context);
  const addresses = [...networks.keys()];
  const { lifted = [], missing = [] } = Object.groupBy(addresses, (address) =>
    liveBlock(host.state, address) === undefined ? 'missing' : 'lifted',
  );
  const { index } = await host.propose({ type: 'block.lift', addresses, ...originOf(request) });
  const nodes = await confirm(context, request, index);
  const covered = [...networks].flatMap(([address, network]) => {
    const wider = context.enforcer().covering(network) ?? '';
    const row = host.state.blocks.get(wider);
    return row === undefined ? [] : { address, by: blockView(wider, row) };
  });
  return { lifted, missing, covered, ...nodes };
}

async function currentHost(context: ApiContext): Promise<ClusterHost> {
  const host = context.host();
  await host.read('linearizable');
  return host;
}

/** Waits until each node with listeners enforces the log entry `index`, and reports those that do not. */
async function confirm(context: BlocksContext, request: FastifyRequest, index: number) {
  const isApplied = async (id: string): Promise<boolean> => {
    if (id === context.nodeId) return context.enforcer().whenApplied(index, CONFIRM_TIMEOUT_MS);
    const response = await context.callMember(id, {
      method: 'GET',
      path: `/v1/blocks/applied?index=${index}`,
      caller: callerOf(request),
      timeoutMs: CONFIRM_TIMEOUT_MS + SERVED_SLACK_MS,
      keepAlive: true,
    });
    return (response as ApiResponse<'GET /v1/blocks/applied'>).applied;
  };
  const members = context.views.members().filter(({ witness }) => !witness);
  const results = await Promise.all(
    members.map(async ({ id, alive }) => {
      const isRunning = alive || id === context.nodeId;
      if (!isRunning) return { id, isRunning, reason: 'it has no contact with the cluster' };
      const reason = await isApplied(id).then((applied) => (applied ? '' : 'it is behind'), errorText);
      return { id, isRunning, reason };
    }),
  );
  return {
    confirmed: results.flatMap(({ id, reason }) => (reason === '' ? id : [])),
    unconfirmed: results.filter(({ reason }) => reason !== ''),
  };
}
