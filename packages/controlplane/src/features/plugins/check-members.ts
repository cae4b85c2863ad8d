/**
 * Checks that all members have a plug-in before a change that names it is proposed. The state machine cannot do this,
 * because the files are not part of the replicated state.
 *
 * Plug-ins that are already configured are not checked, so that one incomplete node does not block unrelated changes.
 */
import { type ApiResponse, type ErrorDetail, errorText, FlotillaError } from '@flotilla/shared';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import { missingPluginText } from '@flotilla/shared/runtime';
import type { FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, type WriteParameters } from '../../api/exchange.ts';
import type { Draft } from '../../host/cluster-host.ts';
import { addedPlugins } from './references.ts';

type Inventory = ApiResponse<'GET /v1/plugins'>;

/**
 * Throws CONFLICT if a live member lacks a new plug-in or does not respond, unless the request has `force`. Returns
 * warnings about what was accepted. A member that is down does not block the change, and checks itself when it returns.
 */
export async function checkPlugins(
  context: ApiContext,
  ownInventory: () => Inventory,
  request: FastifyRequest,
  draft: Draft,
): Promise<ErrorDetail[]> {
  const { state } = context.host();
  const added = [...addedPlugins(state, draft)].slice(0, ERRORS_MAX_COUNT);
  if (added.length === 0) return [];
  const forEach = (message: (name: string) => string | null): ErrorDetail[] =>
    added.flatMap(([name, path]) => {
      const text = message(name);
      return text === null ? [] : [{ path, message: text }];
    });
  const errorsOf = async (id: string): Promise<ErrorDetail[]> => {
    try {
      const call = { method: 'GET', path: '/v1/plugins', caller: callerOf(request) } as const;
      const { witness, items, directory } =
        id === context.nodeId ? ownInventory() : ((await context.callMember(id, call)) as Inventory);
      return forEach((name) =>
        witness || items.includes(name) ? null : `${id}: ${missingPluginText(directory, name)}`,
      );
    } catch (error) {
      return forEach((name) => `${id}: cannot check for plug-in ${name}: ${errorText(error)}`);
    }
  };
  const isDown = (id: string): boolean => id !== context.nodeId && state.members.get(id)?.alive !== true;
  const members = [...new Set([...state.members.sortedKeys(), context.nodeId])];
  const live = members.filter((id) => !isDown(id));
  const warnings = members
    .filter(isDown)
    .flatMap((id) => forEach((name) => `${id} is down, and will not be ready until it has plug-in ${name}`));
  const errors = await Promise.all(live.map(errorsOf));
  const lacking = live.filter((_, at) => errors[at]?.length !== 0);
  if (lacking.length === 0 || (request.query as WriteParameters).force === true)
    return [...errors.flat(), ...warnings].slice(0, ERRORS_MAX_COUNT);
  throw new FlotillaError('CONFLICT', `a plug-in was not found on ${lacking.join(', ')}; nothing was changed`, {
    details: errors.flat().slice(0, ERRORS_MAX_COUNT),
    hint: 'Copy the plug-in into the pluginDir of these nodes. With --force (?force=true) the change is made anyway, and they are not ready until they have it.',
  });
}
