/** A question to the other living nodes, and what each of them said. For answers that no node can give alone. */
import { type ErrorCode, errorText, FlotillaError } from '@flotilla/shared';
import type { FastifyRequest } from 'fastify';
import type { MemberCall } from '../rpc/peer-client.ts';
import type { ApiContext } from './context.ts';
import { callerOf } from './exchange.ts';

/** What one node said. */
export interface Told<T> {
  readonly id: string;
  readonly answer: T | null;
  /** Why it has nothing to say; null where it has. */
  readonly error: string | null;
  /** The same for programs, where it is an error of the API. */
  readonly code: ErrorCode | null;
}

/** `only`: one of them; absent: all. */
export async function fanOut<T>(
  context: ApiContext,
  request: FastifyRequest,
  call: Omit<MemberCall, 'caller'>,
  only?: string,
): Promise<readonly Told<T>[]> {
  const living = context.views.members().filter(({ id, alive }) => alive && id !== context.nodeId);
  return Promise.all(
    living
      .filter(({ id }) => only === undefined || id === only)
      .map(({ id }) =>
        context.askMember(id, { ...call, caller: callerOf(request) }).then(
          (answer) => ({ id, answer: answer as T, error: null, code: null }),
          (error: unknown) => {
            const code = error instanceof FlotillaError ? error.code : null;
            return { id, answer: null, error: errorText(error), code };
          },
        ),
      ),
  );
}
