/** API routes that list, get and delete sticky sessions. A deleted session is pinned again by its next request. */
import { type ApiResponse, FlotillaError, splitSessionTag } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { commit, fresh, idParameter, list, originOf, ReadQuery } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { sessionKeyOf, sessionName } from '../../secrets/session-names.ts';
import { PIN_PARTITIONS_COUNT, type ReadonlyState, SESSION_KEY_MAX_CHARS } from '../../state-machine/index.ts';
import { openCursor, sealCursor } from './cursors.ts';
import { SESSION_CLEARS_CONCURRENT } from './limits.ts';
import { readSession, readSessions, type SessionPage } from './state/pin-reads.ts';

const SessionsQuery = closed({
  ...ReadQuery.properties,
  pool: Type.Optional(idParameter),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 10_000 })),
  cursor: Type.Optional(Type.String({ maxLength: 256, description: 'Cursor of the previous page.' })),
});
const ClearQuery = closed({
  pool: idParameter,
  backend: Type.Optional({ ...idParameter, description: 'Only sessions of this backend.' }),
});
const SessionParameters = closed({
  pool: idParameter,
  key: Type.String({
    minLength: 1,
    maxLength: SESSION_KEY_MAX_CHARS,
    description: 'The key of the session as the client sends it, or as shown in lists.',
  }),
});
const LIMIT_DEFAULT = 100;

type SessionRef = Static<typeof SessionParameters>;

export function sessionRoutes(app: FastifyInstance, context: ApiContext): void {
  const routes = routeGroup(app, context, 'sessions');
  routes.add('GET /v1/sessions', {
    summary: 'List sticky sessions',
    role: 'viewer',
    querystring: SessionsQuery,
    handle: (request, reply) => page(context, request, reply),
  });
  routes.add('DELETE /v1/sessions', {
    summary: 'Remove all sessions of a pool or a backend',
    role: 'operator',
    querystring: ClearQuery,
    handle: (request) => clear(context, request),
  });
  routes.read('GET /v1/sessions/:pool/:key', {
    summary: 'Get a session',
    params: SessionParameters,
    handle({ state }, request) {
      const { pool, key } = request.params as SessionRef;
      const found = readSession(state, pool, storedKey(state, { pool, key }));
      if (found === null) throw new FlotillaError('NOT_FOUND', `pool ${pool} has no session ${key}`);
      return { ...found, key: sessionName(state, pool, found.key) };
    },
  });
  routes.add('DELETE /v1/sessions/:pool/:key', {
    summary: 'Remove a session',
    role: 'operator',
    params: SessionParameters,
    async handle(request, reply) {
      const { pool, key } = request.params as SessionRef;
      const session = storedKey(context.host().state, { pool, key });
      try {
        return await commit(context, request, reply, { type: 'pins.delete', pool, session, ...originOf(request) });
      } catch (error) {
        if (!(error instanceof FlotillaError) || error.code !== 'NOT_FOUND') throw error;
        // Report the name that the caller used, so as not to reveal the underlying session key.
        throw new FlotillaError('NOT_FOUND', `pool ${pool} has no session ${key}`);
      }
    },
  });
}

/** Accepts a display name, the key that the backend has issued, or the value that the client sends. */
function storedKey(state: ReadonlyState, { pool, key }: SessionRef): string {
  const isTagged = state.pools.get(pool)?.affinity?.type === 'header-learn';
  return sessionKeyOf(state, isTagged ? splitSessionTag(key).key : key);
}

async function page(
  context: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<ApiResponse<'GET /v1/sessions'>> {
  const { limit = LIMIT_DEFAULT, cursor = '', pool } = request.query as Static<typeof SessionsQuery>;
  const host = await fresh(context, request, reply);
  const { state } = host;
  const after = cursor === '' ? '' : openCursor(state, cursor);
  if (after === null) throw new FlotillaError('BAD_REQUEST', 'invalid cursor');
  const scan = readSessions(state, { limit, cursor: after, ...(pool === undefined ? {} : { pool }) });
  const { items, cursor: next } = await runCooperatively(scan);
  const shown = items.map((item) => ({ ...item, key: sessionName(state, item.pool, item.key) }));
  return { ...list(host, request, shown), cursor: next === null ? null : sealCursor(state, next) };
}

/** Runs the scan and yields to the event loop between steps, because a million pins take a while. */
async function runCooperatively(scan: Generator<undefined, SessionPage>): Promise<SessionPage> {
  for (;;) {
    const step = scan.next();
    if (step.done === true) return step.value;
    await new Promise((resolve) => void setImmediate(resolve));
  }
}

/** Clears sessions with one command per partition of the table, so that no single command stalls the log. */
async function clear(context: ApiContext, request: FastifyRequest): Promise<ApiResponse<'DELETE /v1/sessions'>> {
  const host = context.host();
  const command = {
    type: 'pins.clear',
    ...(request.query as Static<typeof ClearQuery>),
    ...originOf(request),
  } as const;
  for (let partition = 0; partition < PIN_PARTITIONS_COUNT; partition += SESSION_CLEARS_CONCURRENT) {
    const partitions = Array.from({ length: SESSION_CLEARS_CONCURRENT }, (_, at) => partition + at);
    await Promise.all(partitions.map((each) => host.propose({ ...command, partition: each })));
  }
  return { revision: host.revision, changed: true };
}
