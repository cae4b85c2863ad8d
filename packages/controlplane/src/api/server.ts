/**
 * The API's HTTP server: limits, validation, authentication, error handling and OpenAPI. The handlers are in `routes/`
 * and in the features. The server listens before the cluster exists, so that /live, /ready and /v1/status are available
 * immediately.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { type ErrorCode, FlotillaError } from '@flotilla/shared';
import type { SchemaNode } from '@flotilla/shared/traversal';
import { Ajv, type AnySchema, type ErrorObject, type ValidateFunction } from 'ajv';
import {
  fastify,
  type FastifyInstance,
  type FastifyRequest,
  type FastifySchemaCompiler,
  type FastifyServerOptions,
  type RouteOptions,
} from 'fastify';
import { CALL_FIELD } from '../rpc/node-identity.ts';
import type { ClusterHost } from '../host/cluster-host.ts';
import { API_CONNECTIONS_MAX, BODY_LIMIT_BYTES, URL_PARAMETER_MAX_BYTES } from '../limits.ts';
import type { ApiRole, StaticPage, TlsFiles } from '../ports.ts';
import { type Authenticator, type Caller, type Credentials, requireRole, REPEATED_TOKEN } from './auth.ts';
import { addBodyParsers } from './body.ts';
import { errorBody, sendError, toFlotillaError } from './errors.ts';
import { VALIDATED_LATER } from './exchange.ts';
import { announceLongWork } from './long-work.ts';
import { addOpenApi } from './openapi/index.ts';
import { RequestMessage } from './request-message.ts';
import { addScopeHooks, admitScoped, type ScopeGate } from './scope-gate.ts';
import { applyTimeouts } from './timeouts.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The minimum role for the route. A route without one is public. */
    role?: ApiRole;
  }
  interface FastifyRequest {
    caller: Caller | null;
  }
}

export interface CallRecord {
  /** The caller's name as in the audit trail, or '' if the caller is not authenticated. */
  readonly actor: string;
  readonly role: string;
  readonly source: string;
  readonly method: string;
  readonly path: string;
  readonly status: number;
}

export interface ServerOptions {
  readonly authenticator: Authenticator;
  readonly scopeGate?: ScopeGate | undefined;
  readonly tls: TlsFiles | null;
  readonly version: string;
  /** The dashboard's files, which are used to style the API documentation. */
  readonly pages?: readonly StaticPage[];
  /** Null until the node is a member. */
  readonly host?: () => ClusterHost | null;
  /** Called for events that the replicated audit trail omits: rejected callers, and commands that change no state. */
  readonly onCallRecord: (record: CallRecord) => void;
  readonly onInternalError: (error: unknown, request: { readonly method: string; readonly url: string }) => void;
}

const JSON_TYPE = 'application/json; charset=utf-8';

type Compilers = NonNullable<NonNullable<FastifyServerOptions['schemaController']>['compilersFactory']>;

export type Routes = (app: FastifyInstance) => void;

export function createServer(options: ServerOptions, routes: Routes): FastifyInstance {
  const message = { IncomingMessage: RequestMessage };
  const app = fastify({
    logger: false,
    bodyLimit: BODY_LIMIT_BYTES,
    forceCloseConnections: true,
    schemaController: { compilersFactory: schemaCompilers() },
    routerOptions: { maxParamLength: URL_PARAMETER_MAX_BYTES, ignoreTrailingSlash: true },
    clientErrorHandler: (error, socket) => rejectMalformed(error, socket),
    frameworkErrors: (error, _request, reply) => sendError(reply, toFlotillaError(error)),
    ...(options.tls === null ? { http: message } : { https: { ...message, ...secureContext(options.tls) } }),
  }) as unknown as FastifyInstance;
  app.server.maxConnections = API_CONNECTIONS_MAX;
  applyTimeouts(app.server);
  app.server.on('checkExpectation', refuseExpectation);
  const host = options.host ?? (() => null);
  addBodyParsers(app, host, announceLongWork(app, host));
  addAuthentication(app, options);
  addCommandLog(app, options.onCallRecord);
  addErrors(app, options);
  addOpenApi(app, { version: options.version, pages: options.pages ?? [], host });
  routes(app);
  return app;
}

/** Replaces the certificate for new connections. Throws and keeps the old one if the new one is unusable. */
export function renewCertificate(app: FastifyInstance, tls: TlsFiles): void {
  if (app.server instanceof TlsServer) app.server.setSecureContext(secureContext(tls));
}

const secureContext = ({ certPem: cert, keyPem: key }: TlsFiles) => ({ cert, key, minVersion: 'TLSv1.2' as const });

/**
 * Query values are coerced from strings, but JSON bodies are not. Unknown fields are rejected. Given these factories,
 * Fastify does not load its own compilers.
 */
function schemaCompilers(): Compilers {
  const shared = {
    removeAdditional: false,
    useDefaults: false,
    allErrors: true,
    strict: false,
    validateSchema: false,
  } as const;
  const strict = new Ajv(shared);
  const coercing = new Ajv({ ...shared, coerceTypes: true });
  const validator: FastifySchemaCompiler<AnySchema> = ({ schema, httpPart }) => {
    if (httpPart === 'querystring') return withAnyCaseBooleans(schema, onFirstUse(coercing, schema));
    if (httpPart !== 'body') return onFirstUse(coercing, schema);
    return typeof schema === 'object' && VALIDATED_LATER in schema ? () => true : onFirstUse(strict, schema);
  };
  const serializer = () => (value: unknown) => JSON.stringify(value);
  // Fastify declares the types of its own compilers, although it accepts any.
  return { buildValidator: () => validator, buildSerializer: () => serializer } as unknown as Compilers;
}

type Validator = (value: unknown) => true | { error: ErrorObject[] };

/** Python and .NET write booleans as `True` and `False`. */
function withAnyCaseBooleans(schema: AnySchema, validate: Validator): Validator {
  const { properties = {} } = schema as SchemaNode;
  const names = Object.keys(properties).filter((name) => properties[name]?.type === 'boolean');
  return (value) => {
    const query = value as Record<string, unknown>;
    for (const name of names) if (typeof query[name] === 'string') query[name] = query[name].toLowerCase();
    return validate(query);
  };
}

/**
 * Compiles a schema lazily. Compiling all of them would take a tenth of the startup time, and most nodes use few
 * routes.
 */
function onFirstUse(ajv: Ajv, schema: AnySchema): Validator {
  let validate: ValidateFunction | undefined;
  return (value) => {
    validate ??= ajv.compile(schema);
    return validate(value) || { error: validate.errors ?? [] };
  };
}

/** Role checks are attached per route, because looking up a request's route options costs more than the check. */
function addAuthentication(app: FastifyInstance, { authenticator, scopeGate }: ServerOptions): void {
  app.decorateRequest('caller', null);
  // This also applies to public routes, so that other sites cannot read any response.
  app.addHook('onRequest', (request, _reply, done) => {
    try {
      authenticator.rejectCrossOrigin(request.headers);
    } catch (error) {
      return done(error as Error);
    }
    return done();
  });
  app.addHook('onRoute', (route: RouteOptions) => {
    const role = route.config?.role;
    if (role === undefined) return;
    if (scopeGate !== undefined) addScopeHooks(route, scopeGate);
    route.onRequest = (request, _reply, done) => {
      try {
        request.caller = authenticator.authenticate({
          authorization: request.headers.authorization,
          address: request.ip,
          ...signatureOf(request),
        });
        if (request.caller.scope === undefined) requireRole(request.caller, role);
        else admitScoped(scopeGate, request, route.url);
      } catch (error) {
        return done(error as Error);
      }
      return done();
    };
  });
}

function signatureOf({ headers, method, url }: FastifyRequest): Pick<Credentials, 'signature' | 'request'> {
  const signature = headers[CALL_FIELD];
  return typeof signature === 'string' ? { signature, request: { method, path: url } } : {};
}

/** Logs transfer, restart and stop commands, whatever their outcome. Only these routes get the hook. */
function addCommandLog(app: FastifyInstance, onCallRecord: ServerOptions['onCallRecord']): void {
  app.addHook('onRoute', (route: RouteOptions) => {
    if (route.method !== 'POST' || !/\/(transfer|restart|stop)$/.test(route.url)) return;
    route.onResponse = (request, reply, done) => {
      if (!isRefusedCaller(request, reply.statusCode)) onCallRecord(callRecord(request, reply.statusCode));
      done();
    };
  });
}

/**
 * Returns true if the rejection should be logged. Rate-limited requests (429) are not, because they would flood the
 * log.
 */
function isRefusedCaller(request: FastifyRequest, status: number): boolean {
  return status === 403 || (status === 401 && request.headers.authorization !== undefined);
}

function callRecord(request: FastifyRequest, status: number): CallRecord {
  const { url: path = '' } = request.routeOptions;
  const { actor = '', role = '' } = request.caller ?? {};
  return { actor, role, source: request.ip, method: request.method, path, status };
}

function addErrors(app: FastifyInstance, options: ServerOptions): void {
  const patterns: { readonly methods: readonly string[]; readonly pattern: RegExp }[] = [];
  app.addHook('onRoute', (route: RouteOptions) => {
    const source = route.url.replace(/[.+]/g, '\\$&').replaceAll(/:[A-Za-z]+/g, '[^/]+');
    patterns.push({ methods: [route.method].flat(), pattern: new RegExp(`^${source.replace('*', '.*')}/?$`) });
  });
  app.setNotFoundHandler((request, reply) => {
    const path = request.url.split('?')[0] ?? '/';
    const allowed = patterns.filter(({ pattern }) => pattern.test(path)).flatMap(({ methods }) => methods);
    if (allowed.length === 0)
      return sendError(reply, new FlotillaError('NOT_FOUND', `there is nothing at ${clip(path)}`));
    void reply.header('allow', [...new Set(allowed)].join(', '));
    return sendError(
      reply,
      new FlotillaError('METHOD_NOT_ALLOWED', `${clip(path)} does not support ${request.method}`),
    );
  });
  app.setErrorHandler((error, request: FastifyRequest, reply) => {
    const apiError = toFlotillaError(error);
    if (isRefusedCaller(request, apiError.status) && apiError.cause !== REPEATED_TOKEN)
      options.onCallRecord(callRecord(request, apiError.status));
    // Log the route pattern, because the URL may contain a session key or a cookie.
    const { url = '' } = request.routeOptions;
    if (apiError.code === 'INTERNAL') options.onInternalError(error, { method: request.method, url });
    sendError(reply, apiError);
  });
}

/** Replaces Node's empty 417 response with an error in the API's format. */
function refuseExpectation(_request: IncomingMessage, response: ServerResponse): void {
  const error = new FlotillaError('BAD_REQUEST', 'the only supported expectation is 100-continue');
  response.writeHead(error.status, { 'content-type': JSON_TYPE, connection: 'close' });
  response.end(JSON.stringify(errorBody(error)));
}

/** Responds to malformed HTTP with an error in the API's format and closes the connection. */
function rejectMalformed(error: NodeJS.ErrnoException, socket: Socket): void {
  // If a response was already sent, the client would mistake a second one for the response to its next request.
  if (error.code === 'ECONNRESET' || !socket.writable || socket.bytesWritten > 0) return void socket.destroy();
  const [code, line] = PARSER_ERRORS[error.code ?? ''] ?? (['BAD_REQUEST', '400 Bad Request'] as const);
  const text = JSON.stringify(errorBody(new FlotillaError(code, 'invalid HTTP request')));
  const head = `HTTP/1.1 ${line}\r\ncontent-type: ${JSON_TYPE}\r\nconnection: close`;
  socket.end(`${head}\r\ncontent-length: ${Buffer.byteLength(text)}\r\n\r\n${text}`);
}

const PARSER_ERRORS: Readonly<Record<string, readonly [ErrorCode, string]>> = {
  HPE_HEADER_OVERFLOW: ['TOO_LARGE', '413 Payload Too Large'],
};

function clip(text: string): string {
  return text.slice(0, 200);
}
