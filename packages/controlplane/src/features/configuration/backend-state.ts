/** Completes a change of a backend's state. Scripts stop the backend next, so all nodes should have the change by then. */
import { setTimeout as sleep } from 'node:timers/promises';
import { awaitsCheck, gradeBackend, type WriteResponse } from '@flotilla/shared';
import type { FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, type WriteParameters } from '../../api/exchange.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendDelta, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from './state/found-backends.ts';
import type { WriteResult } from './submit.ts';

const FIRST_CHECK_MAX_MS = 1_000;
const POLL_MS = 10;

export async function confirmState(
  context: ApiContext,
  request: FastifyRequest,
  result: WriteResult,
): Promise<WriteResult> {
  // Only the result of a committed write is serialized already.
  if (typeof result !== 'string') return result;
  const written = JSON.parse(result) as WriteResponse;
  const { pool, name } = request.params as { pool: string; name: string };
  const { wait = 'all' } = request.query as WriteParameters;
  const host = context.host();
  const isLast = (request.body as { state: unknown }).state !== 'enabled' && !hasUsableBackend(host.state, pool);
  const response = { ...written, ...(isLast && { warning: `pool ${pool} has no usable backend left` }) };
  if (wait !== 'all') return JSON.stringify(response);
  if (written.changed) await firstCheck(host, pool, name);
  const position = { revision: written.revision, index: Math.max(written.index, host.state.meta.index) };
  const ids = context.views.members().flatMap(({ id, witness }) => (witness ? [] : id));
  const unconfirmed = await context.serving.unconfirmed(ids, position, callerOf(request));
  return JSON.stringify({ ...response, unconfirmed });
}

/** Until its first check, a backend yields even to backups, which would get the traffic if a script took out the next one. */
async function firstCheck(host: ClusterHost, pool: string, id: string): Promise<void> {
  const endMs = performance.now() + FIRST_CHECK_MAX_MS;
  while (performance.now() < endMs) {
    const facts = backendDelta(host.state, pool, id);
    if (facts?.state !== 'enabled' || !awaitsCheck(facts.verdict)) return;
    await sleep(POLL_MS);
  }
}

function hasUsableBackend(state: ReadonlyState, name: string): boolean {
  const pool = state.pools.get(name);
  return (pool === undefined ? [] : backendIds(state, pool)).some((id) => {
    const facts = backendDelta(state, name, id);
    return facts !== undefined && gradeBackend(facts).takesNew;
  });
}
