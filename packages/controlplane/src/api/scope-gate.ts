/**
 * Passes a request through a gate if it is limited to apps, by its token or by the parameter `app`. The route's role does not
 * apply to a token for apps.
 */
import { FlotillaError } from '@flotilla/shared';
import { closed, ID_PATTERN } from '@flotilla/shared/schema';
import type { FastifyReply, FastifyRequest, onSendHookHandler, preHandlerHookHandler, RouteOptions } from 'fastify';
import Type, { type TObject } from 'typebox';

/** `endpoint` is the method and the route pattern, such as `GET /v1/pools/:name`. */
export interface ScopeGate {
  /** Throws before the body is read, unless such a token may use the route. */
  admit(request: FastifyRequest, endpoint: string): void;
  /** Whether the route gets the parameter `app`, which the gate implements. */
  canSelect(endpoint: string): boolean;
  /** Rejects unless the validated request is within the scope. */
  check(reply: FastifyReply, endpoint: string): Promise<void>;
  /** Returns the part of a serialized response that the token may see, and that belongs to the selected app. */
  show(request: FastifyRequest, endpoint: string, payload: unknown): unknown;
}

const APP_PARAMETER = Type.Optional(Type.String({ pattern: ID_PATTERN, description: 'Only what concerns this app.' }));

const selectedApps = new WeakMap<FastifyRequest, string>();

export const selectedApp = (request: FastifyRequest): string | undefined => selectedApps.get(request);

const isLimited = (request: FastifyRequest): boolean =>
  request.caller?.scope !== undefined || selectedApps.has(request);

/** Removes the parameter from the query, because some handlers pass their query on to other nodes. */
const takeApp: preHandlerHookHandler = (request, _reply, done) => {
  const query = request.query as { app?: string };
  if (query.app !== undefined) selectedApps.set(request, query.app);
  delete query.app;
  done();
};

export function admitScoped(gate: ScopeGate | undefined, request: FastifyRequest, url: string): void {
  if (gate === undefined) throw new FlotillaError('FORBIDDEN', 'this node does not accept tokens for apps');
  gate.admit(request, `${request.method} ${url}`);
}

/** The hooks use callbacks, so that other callers do not pay for a promise. */
export function addScopeHooks(route: RouteOptions, gate: ScopeGate): void {
  const endpointOf = ({ method }: FastifyRequest): string => `${method} ${route.url}`;
  const check: preHandlerHookHandler = (request, reply, done) =>
    isLimited(request) ? void gate.check(reply, endpointOf(request)).then(() => done(), done) : done();
  route.preHandler = [check, ...([route.preHandler ?? []].flat() as preHandlerHookHandler[])];
  if (gate.canSelect(`${String(route.method)} ${route.url}`)) {
    const properties = (route.schema?.querystring as TObject | undefined)?.properties;
    route.schema = { ...route.schema, querystring: closed({ ...properties, app: APP_PARAMETER }) };
    route.preHandler.unshift(takeApp);
  }
  // Some handlers serialize their own responses, which only this hook sees.
  const show: onSendHookHandler = (request, reply, payload, done) =>
    done(
      null,
      isLimited(request) && reply.statusCode < 300 ? gate.show(request, endpointOf(request), payload) : payload,
    );
  route.onSend = [show, ...([route.onSend ?? []].flat() as onSendHookHandler[])];
}
