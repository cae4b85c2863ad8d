/**
 * Rejects a drain that would withdraw the last BGP route to an address. It queries the nodes for their current
 * announcements, because the replicated state has only their sessions. It does not know about the routes of a separate
 * routing daemon.
 */
import { type BgpNeighborStatus, canonicalIp, FlotillaError } from '@flotilla/shared';
import type { ApiContext } from '../../api/context.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, mayHold } from '../configuration/state/index.ts';

/** BGP sessions by node ID. */
export type SessionsByNode = ReadonlyMap<string, readonly Pick<BgpNeighborStatus, 'announced' | 'families'>[]>;

/**
 * Throws CONFLICT if draining node `id` would withdraw a last route. `localSessions` are the BGP sessions of this node.
 */
export async function rejectLastRouteDrain(
  context: ApiContext,
  localSessions: readonly BgpNeighborStatus[],
  id: string,
  caller: Caller,
): Promise<void> {
  const { state } = context.host();
  if (activeSteering(state).bgp === null || state.drains.has(id)) return;
  const running = [...state.members.entries()].flatMap(([node, { alive }]) => (alive ? [node] : []));
  const sessions = await Promise.all(
    running.map(
      async (node) =>
        [node, node === context.nodeId ? localSessions : await sessionsOf(context, node, caller)] as const,
    ),
  );
  const lost = addressesLostWith(state, id, new Map(sessions));
  if (lost.length === 0) return;
  throw new FlotillaError('CONFLICT', `${id} is not drained: that would withdraw the last BGP route to an address`, {
    details: lost.map((address) => ({ path: 'steering.bgp', message: `no other node can announce ${address}` })),
    hint: 'flotilla steering shows why the sessions of the other nodes are down. To drain it anyway, use --force (?force=true).',
  });
}

/** A node that does not respond counts as announcing nothing. */
async function sessionsOf(context: ApiContext, node: string, caller: Caller): Promise<readonly BgpNeighborStatus[]> {
  const call = { method: 'GET', path: '/v1/steering?consistency=local', caller } as const;
  const response = await context.callMember(node, call).catch(() => ({}));
  return (response as { readonly sessions?: readonly BgpNeighborStatus[] }).sessions ?? [];
}

/** Returns the addresses that node `id` announces and that no other node in service announces or could take over. */
export function addressesLostWith(state: ReadonlyState, id: string, sessions: SessionsByNode): string[] {
  const announces = (node: string, ip: string): boolean =>
    sessions.get(node)?.some(({ announced }) => announced.some((route) => canonicalIp(route) === ip)) === true;
  const canTakeOver = (node: string, name: string, ip: string): boolean =>
    state.steerers.get(node)?.can.includes(name) === true &&
    mayHold(state, node, name) &&
    sessions.get(node)?.some(({ families }) => families.includes(ip.includes(':') ? 'ipv6' : 'ipv4')) === true;
  const others = [...sessions.keys()].filter(
    (node) => node !== id && state.members.get(node)?.ready === true && !state.drains.has(node),
  );
  return activeSteering(state).addresses.flatMap(({ name, address, mode }) => {
    const ip = canonicalIp(address.split('/')[0] ?? '') ?? '';
    if (!announces(id, ip)) return [];
    const remains = others.some((node) => (mode === 'anycast' ? announces(node, ip) : canTakeOver(node, name, ip)));
    return remains ? [] : [`${ip} (${name})`];
  });
}
