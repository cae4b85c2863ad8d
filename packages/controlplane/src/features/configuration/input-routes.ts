/** Routes that read the files which `apply` has submitted. */
import { type AppliedInput, FlotillaError, LEVEL_OF } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fresh, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { unpackInput } from './packed-input.ts';
import type { Input } from './state/tables.ts';

const InputsQuery = closed({
  ...ReadQuery.properties,
  id: Type.Optional(Type.Integer({ minimum: 0, description: 'Also return the content of this input.' })),
});

export function storedInput(state: ReadonlyState, id: number): Input & AppliedInput {
  const row = state.inputs.get(String(id));
  if (row === undefined) throw new FlotillaError('NOT_FOUND', `input ${id} is not stored`);
  return row;
}

export function inputRoutes(app: FastifyInstance, context: ApiContext): void {
  addRoute(
    app,
    'GET /v1/config/inputs',
    {
      config: { role: 'viewer' },
      schema: { tags: ['configuration'], summary: 'List the applied files, newest first', querystring: InputsQuery },
    },
    async (request, reply) => {
      const { state } = await fresh(context, request, reply);
      const { id: wanted } = request.query as { id?: number };
      const rows = [...state.inputs.entries()].reverse();
      return {
        isSupported: clusterLevel(state) >= LEVEL_OF.storedInputs,
        storesBranches: clusterLevel(state) >= LEVEL_OF.inputBranches,
        inputs: rows.map(([, { id, file, result, isEqual, isUndone }]) => ({ id, file, result, isEqual, isUndone })),
        ...(wanted !== undefined && { config: unpackInput(storedInput(state, wanted)) }),
      };
    },
  );
}
