/**
 * What every read and every write of the API has in common: query parameters, conditions, freshness, waiting, headers.
 */
import { createHash } from 'node:crypto';
import { type ErrorDetail, FlotillaError, type WriteResponse } from '@flotilla/shared';
import { closed, ID_PATTERN, oneOf } from '@flotilla/shared/schema';
import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type TSchema } from 'typebox';
import type { Caller } from '../rpc/delegated-call.ts';
import type { ClusterHost, Consistency, Draft } from '../host/cluster-host.ts';
import { idempotencyKeyMaxBytes, portsCheckedMax, waitDefaultMs, waitMaxMs } from '../limits.ts';
import { changedListeners, listenersBefore, openedPorts, portKey } from './listener-ports.ts';
import type { CommandOk } from '../state-machine/index.ts';
import type { ApiContext, Wait } from './context.ts';
import { etag, parseIfMatch, revisionMismatch } from './revision.ts';
import type { Serialized } from './route.ts';

export const NoQuery = closed({});
export const ReadQuery = closed({
  consistency: Type.Optional(
    oneOf(['linearizable', 'local'] as const, 'local: answer from the state of this node, without asking the leader.'),
  ),
});
const timeoutMs = Type.Optional(Type.Integer({ minimum: 0, maximum: waitMaxMs, description: 'For `wait`.' }));
export const WriteQuery = closed({
  dryRun: Type.Optional(Type.Boolean({ description: 'Only validate and return the differences.' })),
  wait: Type.Optional(
    oneOf(
      ['commit', 'applied', 'all'] as const,
      'Wait until the change is committed, active on this node (applied), or active on all running nodes (all).',
    ),
  ),
  timeoutMs,
});
/** For changes that may open ports. */
export const ConfigQuery = closed({
  ...WriteQuery.properties,
  force: Type.Optional(
    Type.Boolean({
      description: 'Apply it even if a node cannot open one of its ports, or steering.bgp names an unknown node.',
    }),
  ),
});
export const ForceQuery = closed({ force: Type.Optional(Type.Boolean({ description: 'Skip the safety checks.' })) });

/** Marks a body that is described here and judged by the state machine, which names every fault and its path (422). */
export const JUDGED_LATER = 'x-judged-by';

export function judgedLater(schema: TSchema): TSchema {
  return { ...schema, [JUDGED_LATER]: 'the rules of the configuration (422)' };
}

interface List<T> {
  readonly items: readonly T[];
  readonly revision: number;
  readonly staleMs?: number | null;
}

export interface ReadParameters {
  readonly consistency?: Consistency;
}
export interface WriteParameters {
  readonly dryRun?: boolean;
  readonly wait?: Wait;
  readonly timeoutMs?: number;
  readonly force?: boolean;
}

export const idParameter = Type.String({ pattern: ID_PATTERN });

/** Makes sure that the state is as fresh as asked, and says how fresh it is. */
export async function fresh(context: ApiContext, request: FastifyRequest, reply: FastifyReply): Promise<ClusterHost> {
  const host = context.host();
  const consistency = (request.query as ReadParameters).consistency ?? 'linearizable';
  await host.read(consistency);
  if (consistency === 'local') void reply.header('x-flotilla-stale-ms', String(host.staleMs ?? ''));
  return host;
}

/** `{items, revision}`, with `staleMs` where the read was local. */
export function list<T>(host: ClusterHost, request: FastifyRequest, items: readonly T[]): List<T> {
  const local = (request.query as ReadParameters).consistency === 'local';
  const { revision } = host;
  return local ? { items, revision, staleMs: host.staleMs } : { items, revision };
}

/**
 * The same for a list that people watch: who sends the ETag of what it has gets 304 while nothing is new. The health of a thousand
 * backends is a quarter of a megabyte, and every open dashboard asks for it each second.
 */
export function watchedList<T>(
  host: ClusterHost,
  { request, reply }: { readonly request: FastifyRequest; readonly reply: FastifyReply },
  items: readonly T[],
): List<T> | FastifyReply {
  const tag = `"${createHash('sha1').update(JSON.stringify(items)).digest('base64url')}"`;
  void reply.header('etag', tag);
  // Proxies that compress answers mark the tag as weak.
  const isKnown = request.headers['if-none-match']?.replace(/^W\//, '') === tag;
  return isKnown ? reply.code(304).send() : list(host, request, items);
}

/** For calls to other nodes on the caller's behalf. Only for routes that need a role. */
export function callerOf({ caller, headers }: FastifyRequest): Caller {
  if (caller === null) throw new FlotillaError('INTERNAL', 'a route without a role calls another node');
  return { role: caller.role, actor: caller.actor, authorization: headers.authorization ?? null };
}

export interface Conditions {
  readonly author: string;
  readonly source: string;
  readonly key?: string;
  readonly ifMatch?: number;
}

/** Who asks, under which condition. `exists`: whether what `If-Match: *` speaks of is there. */
export function conditions(request: FastifyRequest, host: ClusterHost, exists: () => boolean): Conditions {
  const { headers } = request;
  const base = { author: request.caller?.actor ?? '', source: request.ip };
  const key = headers['idempotency-key'];
  const ifMatch = parseIfMatch(headers['if-match']);
  if (ifMatch?.any === true && !exists()) throw revisionMismatch(host.revision);
  if (key === undefined && ifMatch === null) return base;
  return {
    ...base,
    ...keyed(key),
    ...(ifMatch === null || ifMatch.any ? {} : { ifMatch: chosen(ifMatch.revisions, host) }),
  };
}

/** `If-None-Match: *` of a PUT: write only what is not there yet. Other values ask for nothing that a write could need. */
export function createsOnly({ method, headers }: FastifyRequest): boolean {
  return method === 'PUT' && headers['if-none-match']?.trim() === '*';
}

function keyed(key: string | readonly string[] | undefined): { readonly key?: string } {
  if (key === undefined) return {};
  if (typeof key !== 'string' || !/^[\x21-\x7e]+$/.test(key) || key.length > idempotencyKeyMaxBytes)
    throw new FlotillaError(
      'BAD_REQUEST',
      `Idempotency-Key must have 1 to ${idempotencyKeyMaxBytes} visible ASCII characters`,
    );
  return { key };
}

/** A list of revisions means "any of these": the current one if it is among them. The state machine has the last word. */
function chosen(revisions: readonly number[], host: ClusterHost): number {
  return revisions.find((revision) => revision === host.revision) ?? revisions[0] ?? 0;
}

/** Commits, waits as the caller asked, answers `{revision, …}`. */
export async function commit(
  context: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
  draft: Draft,
): Promise<Serialized<WriteResponse>> {
  const { wait = 'applied', timeoutMs = waitDefaultMs, dryRun } = request.query as WriteParameters;
  // Routes that support a dry run have returned before.
  if (dryRun === true) throw new FlotillaError('BAD_REQUEST', 'this request has no dry run; nothing was changed');
  const host = context.host();
  const before = listenersBefore(host.state, draft);
  const outcome = await host.propose(draft);
  if (wait === 'commit') return written(reply, outcome);
  const { revision } = outcome;
  const listeners = changedListeners(before, host.state);
  // The frequent change takes no detour: served here, and nobody else is asked.
  if (wait === 'applied' && listeners.length === 0 && context.serving.servesAtOnce(revision))
    return written(reply, outcome);
  await context.serving.whenServed({ revision, listeners, timeoutMs }, wait, callerOf(request));
  return written(reply, outcome);
}

/** Ports of this change that a living node cannot open now, by their paths. */
export async function takenPorts(context: ApiContext, request: FastifyRequest, draft: Draft): Promise<ErrorDetail[]> {
  const opened = openedPorts(context.host().state, draft).slice(0, portsCheckedMax);
  if (opened.length === 0) return [];
  const faults = await context.serving.portFaultsOfAll(opened, callerOf(request));
  return faults.map(({ node, message, ...failed }) => {
    const path = opened.find((one) => portKey(one) === portKey(failed))?.path ?? 'listeners';
    return { path, message: `${node} ${message}` };
  });
}

/** A configuration that a node could not follow is refused before it is committed, unless the caller insists. */
export async function refuseTakenPorts(context: ApiContext, request: FastifyRequest, draft: Draft): Promise<void> {
  if ((request.query as WriteParameters).force === true) return;
  const details = await takenPorts(context, request, draft);
  if (details.length === 0) return;
  throw new FlotillaError('CONFLICT', 'some nodes cannot open the ports of this configuration; nothing was changed', {
    details,
    hint: 'Free the port on that node or choose another one. With ?force=true the change is made anyway, and that node is not ready until the port is free.',
  });
}

/** Written by hand: this is the answer of the hottest route. */
function written(
  reply: FastifyReply,
  { revision, changed, index, created, replayed }: CommandOk,
): Serialized<WriteResponse> {
  void reply.header('etag', etag(revision)).type('application/json; charset=utf-8');
  return `{"revision":${revision},"changed":${changed},"created":${created === true},"replayed":${replayed === true},"index":${index}}`;
}
