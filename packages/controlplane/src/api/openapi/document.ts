/** Derives the OpenAPI document from the routes of the server and the table of responses. */
import { setImmediate as immediate } from 'node:timers/promises';
import { ERROR_CODES } from '@flotilla/shared';
import { type Endpoint, ErrorResponseSchema, RESPONSES, WATCH_EVENTS } from '@flotilla/shared/api';
import type { SchemaNode } from '@flotilla/shared/traversal';
import type { RouteOptions } from 'fastify';
import { VALIDATED_LATER } from '../exchange.ts';
import { ERROR_HEADERS, isPolled, REQUEST_HEADERS, RESPONSE_HEADERS } from './headers.ts';
import { NamedTypes, pascalCase, singular } from './types.ts';

const JSON_TYPE = 'application/json';
const YAML_TYPE = 'application/yaml';
const TEXT = { type: 'string' };
const DESCRIPTION =
  'Every node serves this API with the same data. Errors have code, message, hint and retry. `x-role` is the minimum role for an operation, `x-since` the feature level of a field, and `x-default` the value of a field that a request omits or that a patch sets to null.';

type Section = 'parameters' | 'headers' | 'responses';

/** The definitions to which operations refer. */
class Components {
  readonly types = new NamedTypes();
  readonly sections: Record<Section, Record<string, object>> = { parameters: {}, headers: {}, responses: {} };

  /** Returns a reference to the definition. Different definitions with the same name are numbered. */
  share(section: Section, name: string, definition: object): object {
    for (let number = 1; ; number++) {
      const key = number === 1 ? name : `${name}${number}`;
      if (JSON.stringify((this.sections[section][key] ??= definition)) === JSON.stringify(definition))
        return { $ref: `#/components/${section}/${key}` };
    }
  }
}

/** Describes one type or route per event loop turn, so that the control thread keeps committing meanwhile. */
export async function openApiDocument(routes: readonly RouteOptions[], version: string): Promise<object> {
  const components = new Components();
  await components.types.describeNamed();
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    if (route.schema?.hide === true) continue;
    await immediate();
    const role = route.config?.role;
    (paths[route.url.replaceAll(/:(\w+)/g, '{$1}')] ??= {})[String(route.method).toLowerCase()] = {
      operationId: operationId(route),
      summary: route.schema?.summary,
      description: route.schema?.description,
      tags: route.schema?.tags,
      security: role === undefined ? [] : [{ token: [] }],
      'x-role': role,
      parameters: parameters(route, components),
      requestBody: requestBody(route, components.types),
      responses: { ...errorResponses(route, components), ...regularResponses(route, components) },
    };
  }
  const document = {
    openapi: '3.1.0',
    info: { title: 'Flotilla', version, description: DESCRIPTION },
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      ...components.sections,
      schemas: components.types.schemas,
    },
  };
  // The copy has no undefined values and no shared objects, which YAML would write as aliases.
  return JSON.parse(JSON.stringify(document)) as object;
}

const endpointOf = ({ method, url }: RouteOptions): string => `${String(method)} ${url}`;
const queryOf = ({ schema }: RouteOptions): SchemaNode => schema?.querystring ?? {};
const queryNames = (route: RouteOptions): string[] => Object.keys(queryOf(route).properties ?? {});
const content = (types: readonly string[], schema: object) =>
  Object.fromEntries(types.map((type) => [type, { schema }]));

/** `PUT /v1/pools/:pool/backends/:name` is `putPoolBackend`. Generated clients use these names, so the rule must not change. */
function operationId({ method, url }: RouteOptions): string {
  const words = url
    .replace('/v1', '')
    .replaceAll(/([\w-]+)\/:(\w+)/g, (_all, list: string, key: string) =>
      singular(list) === list ? `${list} by ${key}` : singular(list),
    )
    .replaceAll(/\/:\w+/g, '');
  return `${String(method).toLowerCase()}${pascalCase(words)}`;
}

function parameters(route: RouteOptions, components: Components): object[] {
  const listed = (location: string, { properties = {}, required = [] }: SchemaNode) =>
    Object.entries(properties).map(([name, { description, ...schema }]) => ({
      name,
      in: location,
      required: required.includes(name),
      description,
      schema,
    }));
  const headers = REQUEST_HEADERS.filter(({ appliesTo }) => appliesTo(endpointOf(route), queryNames(route))).map(
    ({ name, description, schema = TEXT }) => ({ name, in: 'header', description, schema }),
  );
  const shared = [...listed('query', queryOf(route)), ...headers].map((parameter) =>
    components.share('parameters', parameter.name, parameter),
  );
  return [...listed('path', route.schema?.params ?? {}), ...shared];
}

function requestBody(route: RouteOptions, types: NamedTypes): object | undefined {
  const body = route.schema?.body as SchemaNode | undefined;
  if (body === undefined) return undefined;
  const isPatch = route.method === 'PATCH';
  // The path of a resource has its name, so the body may omit it.
  const isResource = route.method === 'PUT' && VALIDATED_LATER in body && route.url.endsWith(':name');
  const given = isResource
    ? { ...body, required: (body.required ?? []).filter((field) => field !== 'name' && field !== 'id') }
    : body;
  const mediaTypes = [
    JSON_TYPE,
    ...(isPatch ? ['application/merge-patch+json'] : []),
    ...(route.config?.role === undefined ? [] : [YAML_TYPE]),
  ];
  return {
    // Fastify validates a missing body as null.
    required: body.anyOf?.some(({ type }) => type === 'null') !== true,
    content: content(mediaTypes, types.describe(given, pascalCase(operationId(route)), isPatch ? 'patch' : 'input')),
  };
}

function regularResponses(route: RouteOptions, components: Components): object {
  const endpoint = endpointOf(route);
  const headers = RESPONSE_HEADERS.filter(({ appliesTo }) => appliesTo(endpoint, queryNames(route))).map(
    ({ name, description }) => [name, components.share('headers', name, { description, schema: TEXT })] as const,
  );
  const body = responseContent(route, components.types);
  return {
    200: { description: 'Success', headers: Object.fromEntries(headers), content: body },
    ...(isPolled(endpoint) ? { 304: { description: 'The content has not changed' } } : {}),
    ...(endpoint === 'GET /ready'
      ? { 503: { description: 'The node is not ready', headers: ERROR_HEADERS[503], content: body } }
      : {}),
  };
}

function responseContent(route: RouteOptions, types: NamedTypes): object {
  const endpoint = endpointOf(route);
  if (endpoint === 'GET /metrics') return content(['text/plain'], TEXT);
  if (endpoint === 'GET /v1/watch') {
    const events = { type: 'object', description: 'The data of each event, by event name.', properties: WATCH_EVENTS };
    return content(['text/event-stream'], types.describe(events as SchemaNode, 'WatchEvents', 'output'));
  }
  const name = `${pascalCase(operationId(route))}Response`;
  const schema = types.describe(RESPONSES[endpoint as Endpoint] as SchemaNode, name, 'output');
  return content(endpoint === 'GET /v1/config' ? [JSON_TYPE, YAML_TYPE] : [JSON_TYPE], schema);
}

/** Lists the statuses that a client of the operation should expect. `default` covers the others. */
function errorResponses(route: RouteOptions, components: Components): object {
  const body = content([JSON_TYPE], components.types.describe(ErrorResponseSchema as SchemaNode, 'Error', 'output'));
  const isConditional = REQUEST_HEADERS.some(
    ({ name, appliesTo }) => name === 'If-Match' && appliesTo(endpointOf(route), []),
  );
  const statuses = [
    ...(route.config?.role === undefined ? [] : [400, 401, 403, 429, 503]),
    ...(route.url.includes(':') ? [404] : []),
    ...(route.method === 'GET' ? [] : [409, 504]),
    ...(isConditional || (route.url.startsWith('/v1/apps') && route.method !== 'GET') ? [412, 422] : []),
  ];
  const listed = statuses.map((status) => {
    const codes = Object.entries(ERROR_CODES).filter(([, info]) => info.status === status);
    const description = codes.map(([code, { retry }]) => `\`${code}\` (retry: \`${retry}\`)`).join(', ');
    const response = { description, headers: ERROR_HEADERS[status], content: body };
    return [status, components.share('responses', `Error${status}`, response)] as const;
  });
  const other = components.share('responses', 'OtherError', { description: 'Any other error', content: body });
  return { ...Object.fromEntries(listed), default: other };
}
