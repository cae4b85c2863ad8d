/** Completes a change of a backend's state. Scripts stop the backend next, so all nodes should have the change by then. */
import { gradeBackend, type WriteResponse } from '@flotilla/shared';
import type { FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, type WriteParameters } from '../../api/exchange.ts';
import { backendDelta, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from './state/found-backends.ts';
import type { WriteResult } from './submit.ts';

export async function confirmState(
  context: ApiContext,
  request: FastifyRequest,
  result: WriteResult,
): Promise<WriteResult> {
  // Only the result of a committed write is serialized already.
  if (typeof result !== 'string') return result;
  const written = JSON.parse(result) as WriteResponse;
  const { pool } = request.params as { pool: string };
  const { wait = 'all' } = request.query as WriteParameters;
  const isLast =
    (request.body as { state: unknown }).state !== 'enabled' && !hasUsableBackend(context.host().state, pool);
  const response = { ...written, ...(isLast && { warnings: [`pool ${pool} has no usable backend left`] }) };
  if (wait !== 'all') return JSON.stringify(response);
  const ids = context.views.members().flatMap(({ id, witness }) => (witness ? [] : id));
  const unconfirmed = await context.serving.unconfirmed(ids, written, callerOf(request));
  return JSON.stringify({ ...response, unconfirmed });
}

function hasUsableBackend(state: ReadonlyState, name: string): boolean {
  const pool = state.pools.get(name);
  return (pool === undefined ? [] : backendIds(state, pool)).some((id) => {
    const facts = backendDelta(state, name, id);
    return facts !== undefined && gradeBackend(facts).takesNew;
  });
}
