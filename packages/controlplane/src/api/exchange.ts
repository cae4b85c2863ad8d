/** Helpers shared by API reads and writes: query parameters, preconditions, read consistency, waiting and headers. */
import { createHash } from 'node:crypto';
import { type ErrorDetail, FlotillaError, type WriteResponse } from '@flotilla/shared';
import { closed, ID_PATTERN, oneOf } from '@flotilla/shared/schema';
import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static, type TSchema } from 'typebox';
import type { Caller } from '../rpc/delegated-call.ts';
import type { ClusterHost, Draft } from '../host/cluster-host.ts';
import { IDEMPOTENCY_KEY_MAX_BYTES, WAIT_DEFAULT_MS, WAIT_MAX_MS } from '../limits.ts';
import { changedListeners, listenersBefore, openedPorts, portErrorDetails } from './listener-ports.ts';
import type { CommandOk } from '../state-machine/index.ts';
import type { ApiContext } from './context.ts';
import { etag, parseIfMatch, revisionMismatch } from './revision.ts';

/** JSON text of a `T`, for handlers that serialize their own response. */
export type Serialized<T> = string & { readonly serialized?: T };

export const NoQuery = closed({});
export const ReadQuery = closed({
  consistency: Type.Optional(
    oneOf(['linearizable', 'local'] as const, 'local: read the state of this node without contacting the leader.'),
  ),
});
const timeoutMs = Type.Optional(
  Type.Integer({ minimum: 0, maximum: WAIT_MAX_MS, description: 'Timeout for `wait`, in milliseconds.' }),
);
export const WriteQuery = closed({
  dryRun: Type.Optional(
    Type.Boolean({
      description:
        'Only validate a change of the configuration, and return the differences. For the start of a drain without force, only check that it is safe.',
    }),
  ),
  wait: Type.Optional(
    oneOf(
      ['commit', 'applied', 'all'] as const,
      'Wait until the change is committed, active on this node (applied), or active on all running nodes (all).',
    ),
  ),
  timeoutMs,
});
/** The query of changes that may open ports. */
export const ConfigQuery = closed({
  ...WriteQuery.properties,
  force: Type.Optional(
    Type.Boolean({
      description:
        'Apply the change even if a node lacks one of its plug-ins or directories or cannot open one of its ports, steering.bgp names an unknown node, or a new route opens protected requests.',
    }),
  ),
});
export const ForceQuery = closed({ force: Type.Optional(Type.Boolean({ description: 'Skip the safety checks.' })) });

/**
 * Marks a body schema as documentation only. The state machine validates the body and reports every error with its path
 * (422).
 */
export const VALIDATED_LATER = 'x-judged-by';

export function validatedLater(schema: TSchema): TSchema {
  return { ...schema, [VALIDATED_LATER]: 'the rules of the configuration (422)' };
}

interface List<T> {
  readonly items: readonly T[];
  readonly revision: number;
  readonly staleMs?: number | null;
}

export type ReadParameters = Static<typeof ReadQuery>;
export type WriteParameters = Static<typeof ConfigQuery>;

export const idParameter = Type.String({ pattern: ID_PATTERN });

/** Waits until the state meets the requested consistency. For a local read, reports the staleness in a header. */
export async function fresh(context: ApiContext, request: FastifyRequest, reply: FastifyReply): Promise<ClusterHost> {
  const host = context.host();
  const consistency = (request.query as ReadParameters).consistency ?? 'linearizable';
  await host.read(consistency);
  if (consistency === 'local') void reply.header('x-flotilla-stale-ms', String(host.staleMs ?? ''));
  return host;
}

/** Builds a list response. It includes `staleMs` if the read was local. */
export function list<T>(host: ClusterHost, request: FastifyRequest, items: readonly T[]): List<T> {
  const local = (request.query as ReadParameters).consistency === 'local';
  const { revision } = host;
  return local ? { items, revision, staleMs: host.staleMs } : { items, revision };
}

/**
 * Builds a list response with an ETag, or sends 304 if the client's copy is current. This matters for polled lists: the
 * health of 1,000 backends is about 250 kB, and every open dashboard requests it once per second.
 */
export function watchedList<T>(
  host: ClusterHost,
  { request, reply }: { readonly request: FastifyRequest; readonly reply: FastifyReply },
  items: readonly T[],
): List<T> | FastifyReply {
  const tag = `"${createHash('sha1').update(JSON.stringify(items)).digest('base64url')}"`;
  void reply.header('etag', tag);
  return hasCurrentCopy(request, tag) ? reply.code(304).send() : list(host, request, items);
}

/** Returns true if the request's `If-None-Match` header names this ETag. */
export function hasCurrentCopy({ headers }: FastifyRequest, tag: string): boolean {
  // Proxies that compress responses mark the ETag as weak.
  return headers['if-none-match']?.replace(/^W\//, '') === tag;
}

/** Returns the credentials for calling other nodes on the caller's behalf. The route must require a role. */
export function callerOf({ caller, headers }: FastifyRequest): Caller {
  if (caller === null) throw new FlotillaError('INTERNAL', 'a route without a role calls another node');
  return { role: caller.role, actor: caller.actor, authorization: headers.authorization ?? null };
}

/** Whether the caller may configure what the request names. For a token for apps, its gate has checked the name. */
export const mayConfigure = ({ caller }: FastifyRequest): boolean =>
  caller?.role === 'admin' || caller?.scope !== undefined;

/** The origin of a request, for the audit log. */
export interface RequestOrigin {
  readonly author: string;
  readonly source: string;
}

export function originOf(request: FastifyRequest): RequestOrigin {
  return { author: request.caller?.actor ?? '', source: request.ip };
}

export interface Conditions extends RequestOrigin {
  readonly key?: string;
  readonly ifMatch?: number;
}

/** Returns the author and the preconditions of a write. `exists` reports whether the target of `If-Match: *` exists. */
export function conditions(request: FastifyRequest, host: ClusterHost, exists: () => boolean): Conditions {
  const { headers } = request;
  const base = originOf(request);
  const key = headers['idempotency-key'];
  const ifMatch = parseIfMatch(headers['if-match']);
  if (ifMatch?.any === true && !exists()) throw revisionMismatch(host.revision);
  if (key === undefined && ifMatch === null) return base;
  return {
    ...base,
    ...idempotencyKeyField(key),
    ...(ifMatch === null || ifMatch.any ? {} : { ifMatch: pickRevision(ifMatch.revisions, host) }),
  };
}

/**
 * Returns true for a PUT with `If-None-Match: *`, which must not replace anything. Other values of the header are
 * ignored.
 */
export function createsOnly({ method, headers }: FastifyRequest): boolean {
  return method === 'PUT' && headers['if-none-match']?.trim() === '*';
}

function idempotencyKeyField(key: string | readonly string[] | undefined): { readonly key?: string } {
  if (key === undefined) return {};
  if (typeof key !== 'string' || !/^[\x21-\x7e]+$/.test(key) || key.length > IDEMPOTENCY_KEY_MAX_BYTES)
    throw new FlotillaError(
      'BAD_REQUEST',
      `Idempotency-Key must have 1 to ${IDEMPOTENCY_KEY_MAX_BYTES} visible ASCII characters`,
    );
  return { key };
}

/** Picks one revision from an If-Match list, preferring the current one. The state machine makes the final check. */
function pickRevision(revisions: readonly number[], host: ClusterHost): number {
  return revisions.find((revision) => revision === host.revision) ?? revisions[0] ?? 0;
}

/** Commits a change, waits as the `wait` parameter requires, and returns the response. */
export async function commit(
  context: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
  draft: Draft,
): Promise<Serialized<WriteResponse>> {
  const { wait = 'applied', timeoutMs = WAIT_DEFAULT_MS, dryRun } = request.query as WriteParameters;
  // Routes that support dry runs have already returned.
  if (dryRun === true) throw new FlotillaError('BAD_REQUEST', 'this request has no dry run; nothing was changed');
  const host = context.host();
  const before = listenersBefore(host.state, draft);
  const outcome = await host.propose(draft);
  const isGuarded = 'guard' in draft && outcome.changed;
  if (wait === 'commit') return writeResponse(reply, outcome, isGuarded);
  const { revision } = outcome;
  const listeners = changedListeners(before, host.state);
  // Fast path: no listener changed, and the revision is already active on this node.
  if (wait === 'applied' && listeners.length === 0 && context.serving.servesAtOnce(revision))
    return writeResponse(reply, outcome, isGuarded);
  await context.serving.whenServed({ revision, listeners, timeoutMs }, wait, callerOf(request));
  return writeResponse(reply, outcome, isGuarded);
}

/** Returns an error for each new port of the change that a live node cannot open. */
export async function takenPorts(context: ApiContext, request: FastifyRequest, draft: Draft): Promise<ErrorDetail[]> {
  const opened = openedPorts(context.host().state, draft);
  if (opened.ports.length === 0) return [];
  // Only an admin may test ports, but the first app of a team can open the default ones.
  const caller = { ...callerOf(request), role: 'admin' } as const;
  return portErrorDetails(opened.ports, await context.serving.clusterPortErrors(opened, caller));
}

/** Rejects a change before it is committed if a node cannot open one of its ports, unless `force` is set. */
export async function refuseTakenPorts(context: ApiContext, request: FastifyRequest, draft: Draft): Promise<void> {
  if ((request.query as WriteParameters).force === true) return;
  const details = await takenPorts(context, request, draft);
  if (details.length === 0) return;
  throw new FlotillaError('CONFLICT', 'some nodes cannot open the ports of this configuration; nothing was changed', {
    details,
    hint: 'Free the port on that node or choose another one. With ?force=true the change is made anyway, and that node is not ready until the port is free.',
  });
}

/** Serializes the response by hand, because the busiest route uses it. */
function writeResponse(
  reply: FastifyReply,
  { revision, changed, index, created, replayed }: CommandOk,
  isGuarded: boolean,
): Serialized<WriteResponse> {
  void reply.header('etag', etag(revision)).type('application/json; charset=utf-8');
  return `{"revision":${revision},"changed":${changed},"created":${created === true},"replayed":${replayed === true},"index":${index}${isGuarded ? ',"guarded":true' : ''}}`;
}
