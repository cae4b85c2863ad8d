/**
 * Has the members test what a change of steering needs from their machines. A dry run warns about every problem. A write
 * is refused only if it would lose an address that is in service, because machines may be prepared afterwards.
 * @dependsOn configuration, steering
 */
import {
  type CheckSteering,
  type ErrorDetail,
  errorText,
  FlotillaError,
  isWitness,
  type SteeringNeed,
  type SteeringProblem,
} from '@flotilla/shared';
import { closed, ERRORS_MAX_COUNT, oneOf, orNull } from '@flotilla/shared/schema';
import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, idParameter, type WriteParameters } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Draft } from '../../host/cluster-host.ts';
import type { Feature } from '../../node/feature.ts';
import { steeringOf } from '../configuration/state/index.ts';
import { steeringStatus } from '../steering/index.ts';
import { addedNeeds, type FieldNeed } from './needs.ts';

const CHECK_TIMEOUT_MS = 3_000;

const text = Type.String({ maxLength: 4_096 });
const NeedsBody = closed({
  needs: Type.Array(
    closed({
      kind: oneOf(['address', 'short-lease', 'dns', 'bgp', 'kernel']),
      address: Type.Optional(text),
      mode: Type.Optional(oneOf(['single', 'anycast'])),
      interface: Type.Optional(orNull(text)),
      isRange: Type.Optional(Type.Boolean()),
      port: Type.Optional(Type.Integer({ minimum: 1, maximum: 65_535 })),
      passwordFile: Type.Optional(orNull(text)),
      isRouted: Type.Optional(Type.Boolean()),
      backends: Type.Optional(Type.Array(text)),
    }),
    { maxItems: 4_096 },
  ),
});

export const steeringChecks: Feature = ({ api, links }) => {
  const check: CheckSteering = links.checkSteering ?? ((needs) => Promise.resolve(needs.map(() => null)));
  // Concurrent requests share one run of nft.
  let shortLease: ReturnType<CheckSteering> | undefined;
  return {
    routes(app) {
      const routes = routeGroup(app, api, 'steering');
      routes.add('POST /v1/steering/check', {
        summary: 'Internal: test this machine for steering',
        body: NeedsBody,
        handle: async (request) => ({ problems: await check((request.body as { needs: SteeringNeed[] }).needs) }),
      });
      routes.add('GET /v1/steering/short-lease', {
        summary: 'Test whether a node can enforce a leaseMs below 1500',
        role: 'viewer',
        querystring: closed({
          node: Type.Optional({ ...idParameter, description: 'A member to test instead of this node.' }),
        }),
        async handle(request) {
          const { node = api.nodeId } = request.query as { node?: string };
          const call = { path: '/v1/steering/short-lease', caller: callerOf(request), timeoutMs: CHECK_TIMEOUT_MS };
          if (node !== api.nodeId)
            return (await api.callMember(node, { method: 'GET', ...call })) as { problem: string | null };
          if (steeringOf(api.host().state).takeWithoutQuorum)
            return { problem: 'takeWithoutQuorum needs a leaseMs of at least 1500' };
          shortLease ??= check([{ kind: 'short-lease' }]).finally(() => (shortLease = undefined));
          return { problem: (await shortLease)[0]?.message ?? null };
        },
      });
    },
    checkChange: (request, draft) => checkChange({ api, check, request }, draft),
  };
};

interface Context {
  readonly api: ApiContext;
  readonly check: CheckSteering;
  readonly request: FastifyRequest;
}

type Found = FieldNeed & SteeringProblem & { readonly node: string };

const ipOf = (address: string): string => address.replace(/\/.*/, '');
const detailsOf = (found: readonly Found[]): ErrorDetail[] =>
  found.slice(0, ERRORS_MAX_COUNT).map(({ path, node, message }) => ({ path, message: `${node}: ${message}` }));

async function checkChange(context: Context, draft: Draft): Promise<ErrorDetail[]> {
  const { dryRun = false, force = false } = context.request.query as WriteParameters;
  if (!dryRun && (force || draft.type !== 'config.replace')) return [];
  const { state } = context.api.host();
  const added = addedNeeds(state, draft);
  if (added === null || added.needs.length === 0) return [];
  const nodes = state.members.sortedKeys().filter((id) => !isWitness(state.members.get(id)));
  const checkAll = async (ids: readonly string[], needs: readonly FieldNeed[]): Promise<Found[]> =>
    (await Promise.all(ids.map((id) => checkMember(context, id, needs)))).flat();
  if (dryRun) return detailsOf(await checkAll(nodes, added.needs));

  const held = new Map(
    steeringStatus(state).addresses.flatMap(({ address, name, holders }) =>
      holders.length > 0 ? [[ipOf(address), name] as const] : [],
    ),
  );
  const inService = added.steering.addresses.filter(({ address }) => held.has(ipOf(address)));
  const affects = ({ need }: FieldNeed, { address, mode }: (typeof inService)[number]): boolean =>
    need.kind === 'short-lease' ? mode === 'single' : need.kind === 'address' && need.address === address;
  const needs = added.needs.filter((item) => inService.some((address) => affects(item, address)));
  const live = nodes.filter((id) => state.members.get(id)?.alive === true && !state.drains.has(id));
  const fatal = (await checkAll(live, needs)).filter(({ isFatal }) => isFatal);
  for (const entry of inService) {
    const causes = fatal.filter((item) => affects(item, entry));
    // If the address itself is unchanged, a node that cannot hold it now will not hold it afterwards.
    const isChanged = needs.some((item) => item.need.kind === 'address' && affects(item, entry));
    const name = held.get(ipOf(entry.address)) ?? '';
    const able = live.filter((id) => isChanged || state.steerers.get(id)?.can.includes(name) === true);
    if (causes.length > 0 && able.every((id) => causes.some(({ node }) => node === id)))
      throw new FlotillaError('CONFLICT', `no node could hold ${entry.address} any more; nothing was changed`, {
        details: detailsOf(causes),
        hint: 'Prepare the nodes first, or leave this change out. With --force (?force=true) it is made anyway.',
      });
  }
  return [];
}

async function checkMember(
  { api, check, request }: Context,
  node: string,
  all: readonly FieldNeed[],
): Promise<Found[]> {
  const own = all.filter(({ nodes = [] }) => nodes.length === 0 || nodes.includes(node));
  if (own.length === 0) return [];
  const unchecked = (reason: string): Found[] =>
    own.slice(0, 1).map((item) => ({ ...item, node, message: `not checked: ${reason}`, isFatal: false }));
  if (node !== api.nodeId && api.host().state.members.get(node)?.alive !== true) return unchecked('the node is down');
  const needs = own.map(({ need }) => need);
  const call = { path: '/v1/steering/check', caller: callerOf(request), body: { needs }, timeoutMs: CHECK_TIMEOUT_MS };
  try {
    const { problems } =
      node === api.nodeId
        ? { problems: await check(needs) }
        : ((await api.callMember(node, { method: 'POST', ...call })) as { problems: (SteeringProblem | null)[] });
    return own.flatMap((item, at) => (problems[at] ? [{ ...item, ...problems[at], node }] : []));
  } catch (error) {
    return unchecked(errorText(error));
  }
}
