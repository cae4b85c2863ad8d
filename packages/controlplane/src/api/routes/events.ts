/** The audit trail, the event list, and the stream of changes. */
import { FlotillaError } from '@flotilla/shared';
import { EVENT_KINDS } from '@flotilla/shared/api';
import { closed, oneOf } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { readAudit } from '../../state/journal.ts';
import { type WatchEvent, watchIndex } from '../../host/watch-hub.ts';
import { WATCH_BACKLOG_MAX_BYTES, WATCH_HEARTBEAT_MS } from '../../limits.ts';
import { auditTarget } from '../../secrets/session-names.ts';
import { type EventKind } from '../../views/events.ts';
import type { ApiContext } from '../context.ts';
import { list, watchedList } from '../exchange.ts';
import { filterRows, JOURNAL_PARAMETERS, type JournalQuery } from '../journal-query.ts';
import { routeGroup } from '../route.ts';

const AuditQuery = closed(JOURNAL_PARAMETERS);
const kind = oneOf(EVENT_KINDS, 'Only events of this kind.');
const EventsQuery = closed({
  ...JOURNAL_PARAMETERS,
  kind: Type.Optional(Type.Union([Type.Array(kind, { maxItems: EVENT_KINDS.length }), kind])),
});
const WatchQuery = closed({
  from: Type.Optional(
    Type.Union([Type.Integer({ minimum: 0 }), Type.String()], {
      description: 'Start after this revision, or after the event with this id; default: now.',
    }),
  ),
  sessions: Type.Optional(Type.Boolean({ description: 'Include session events.' })),
});
const tags = ['observation'];

export function eventRoutes(app: FastifyInstance, context: ApiContext): void {
  const routes = routeGroup(app, context, 'observation');
  routes.read('GET /v1/audit', {
    summary: 'Audit trail, newest first',
    querystring: AuditQuery,
    handle(host, request) {
      const rows = readAudit(host.state);
      const shown = filterRows(rows, request.query as JournalQuery).map((row) => ({
        ...row,
        target: auditTarget(host.state, row.target),
      }));
      return list(host, request, shown);
    },
  });
  routes.read('GET /v1/events', {
    summary:
      'List events, newest first: audit entries, backend and node health changes, and new leaders. `author` is empty for events that no caller caused',
    querystring: EventsQuery,
    handle({ state }, request, reply) {
      const query = request.query as JournalQuery & { readonly kind?: EventKind | readonly EventKind[] };
      const kinds = query.kind === undefined ? EVENT_KINDS : [query.kind].flat();
      const rows = context.events.read(state).filter((row) => kinds.includes(row.kind));
      return watchedList(context.host(), { request, reply }, filterRows(rows, query));
    },
  });
  app.get(
    '/v1/watch',
    {
      exposeHeadRoute: false,
      config: { role: 'viewer' },
      schema: {
        tags,
        summary: 'Stream changes as server-sent events; continues after `Last-Event-ID`',
        querystring: WatchQuery,
      },
    },
    (request, reply) => watch(context, request, reply),
  );
}

function watch(context: ApiContext, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const { sessions } = request.query as { sessions?: boolean };
  const since = lastIdOf(request);
  context.refuseUnopened();
  const early: WatchEvent[] = [];
  let send = (event: WatchEvent): void => void early.push(event);
  // Subscribe before sending the headers, so that a GONE error becomes an ordinary error response.
  const stream = reply.raw;
  const onEvent = (event: WatchEvent): void => {
    if (event.type !== 'session' || sessions === true) send(event);
  };
  // If the hub ends the subscription, the client reconnects with its last id and gets GONE.
  const stop = context.watch.subscribe(since, onEvent, () => void stream.end());
  void reply.hijack();
  stream.writeHead(200, {
    'content-type': 'text/event-stream; charset=utf-8',
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  });
  stream.write('retry: 1000\n\n');
  send = ({ id, type, data, timeMs }) => {
    stream.write(`id: ${id}\nevent: ${type}\ndata: ${JSON.stringify({ ...data, timeMs: data.timeMs ?? timeMs })}\n\n`);
    // Disconnect a slow watcher. It can resume from its last id.
    if (stream.writableLength > WATCH_BACKLOG_MAX_BYTES) stream.destroy();
  };
  for (const event of early) send(event);
  // An id without data is not an event, but clients store it. They can then resume even before the first event.
  const mark = (): void => void stream.write(`id: ${context.watch.idAfter(since)}\n: still here\n\n`);
  mark();
  const heartbeat = setInterval(mark, WATCH_HEARTBEAT_MS);
  // Close the stream if the token is revoked. The client gets the error when it reconnects.
  const end = (): void => void stream.destroy();
  const revoked = request.caller?.revoked;
  revoked?.addEventListener('abort', end, { once: true });
  if (revoked?.aborted === true) end();
  stream.on('close', () => {
    clearInterval(heartbeat);
    revoked?.removeEventListener('abort', end);
    stop();
  });
  return reply;
}

/** Returns the resume position: the `Last-Event-ID` header, which browsers send when they reconnect, or else `from`. */
function lastIdOf(request: FastifyRequest): string | null {
  const header = request.headers['last-event-id'];
  if (typeof header === 'string' && watchIndex(header) !== null) return header;
  const { from } = request.query as { from?: number | string };
  if (from === undefined) return null;
  if (watchIndex(String(from)) === null)
    throw new FlotillaError('BAD_REQUEST', 'from must be a revision or the id of an event');
  return String(from);
}
