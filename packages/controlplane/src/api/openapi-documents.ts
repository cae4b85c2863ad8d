/** Builds the OpenAPI document and Swagger UI, in a Fastify instance that does not listen. See `openapi.ts`. */
import swagger from '@fastify/swagger';
import swaggerUi from '@fastify/swagger-ui';
import { type Endpoint, ErrorResponseSchema, RESPONSES, WATCH_EVENTS } from '@flotilla/shared/api';
import { longYamlText } from '@flotilla/shared/yaml';
import { fastify, type FastifyInstance, type RouteOptions } from 'fastify';
import type { ApiRole, StaticPage } from '../ports.ts';
import { API_PAGE_POLICY } from './routes/dashboard.ts';

/** `pages` provides the dashboard's logo and stylesheet. */
export async function buildDocuments(
  routes: readonly RouteOptions[],
  version: string,
  pages: readonly StaticPage[],
  announceBusy: () => (() => void) | undefined,
): Promise<FastifyInstance> {
  // The copies of the API's routes are only described, and never called.
  const unused = () => () => () => true;
  const app = fastify({
    routerOptions: { ignoreTrailingSlash: true },
    schemaController: { compilersFactory: { buildValidator: unused, buildSerializer: unused } as never },
  });
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Flotilla',
        version,
        description: 'Every node serves this API with the same data. Errors have code, message, hint and retry.',
      },
      components: {
        securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
        schemas: { Error: ErrorResponseSchema as object },
      },
    },
    transform: ({ schema, url, route }) => ({
      url,
      schema: { ...schema, ...access(route.config?.role), response: responses(`${route.method} ${url}`) },
    }),
  });
  const contentOf = (path: string): string => String(pages.find((page) => page.path === path)?.body ?? '');
  const mark = { type: 'image/svg+xml', content: contentOf('/mark.svg') };
  // The plug-in's own YAML writer would block the control thread for seconds. This one is faster, but still slow.
  let yaml: string | undefined;
  const writeYaml = (): string => {
    const end = announceBusy();
    try {
      return longYamlText(app.swagger());
    } finally {
      end?.();
    }
  };
  app.addHook('onRequest', async ({ routeOptions }, reply) => {
    if (routeOptions.url === '/docs/yaml') await reply.type('application/x-yaml').send((yaml ??= writeYaml()));
  });
  await app.register(swaggerUi, {
    routePrefix: '/docs',
    // The default policy upgrades all requests to HTTPS, which breaks an API without TLS.
    staticCSP: API_PAGE_POLICY,
    logo: mark,
    theme: {
      title: 'Flotilla API',
      css: [{ filename: 'flotilla.css', content: contentOf('/api-page.css') }],
      favicon: [{ filename: 'mark.svg', rel: 'icon', sizes: 'any', ...mark }],
    },
    uiConfig: {
      requestInterceptor: withTabToken,
      responseInterceptor: asVersion30,
      showMutatedRequest: false,
      defaultModelsExpandDepth: -1,
    },
  });
  app.get('/openapi.json', { schema: { hide: true } }, () => app.swagger());
  for (const { method, url, schema = {}, config = {} } of routes)
    app.route({ method, url, schema, config, handler: (_request, reply) => reply.callNotFound() });
  await app.ready();
  // The document is cached. Build it now, while the other nodes expect a pause.
  app.swagger();
  return app;
}

/**
 * Reuses the token of a user who signed in to the dashboard in this tab. Runs in the browser, so it must not reference
 * anything in this module.
 */
function withTabToken(request: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { url, headers } = request as { readonly url: string; readonly headers: Record<string, string> };
  const { origin } = globalThis as unknown as { readonly origin: string };
  const token = globalThis.sessionStorage.getItem('flotilla-token');
  if (token !== null && new URL(url).origin === origin) headers['Authorization'] ??= `Bearer ${token}`;
  return request;
}

/**
 * Swagger UI's parser for OpenAPI 3.1 freezes the page for many seconds on a document of this size. The one for 3.0 reads
 * only the operations that the user opens, and is good enough to display them. Like `withTabToken`, this runs in the browser.
 */
function asVersion30(response: Record<string, unknown>): Record<string, unknown> {
  const { url, text } = response as { readonly url: string; readonly text: string };
  if (url.endsWith('/docs/json')) response['text'] = text.replace('"openapi":"3.1.0"', '"openapi":"3.0.3"');
  return response;
}

/** Returns the security fields of an operation. `x-role` is the minimum role required. */
function access(role: ApiRole | undefined): object {
  return role === undefined ? { security: [] } : { security: [{ token: [] }], 'x-role': role };
}

/** The endpoints that do not respond with JSON. */
const OTHER_CONTENT: Readonly<Record<string, object>> = {
  'GET /metrics': { 'text/plain': { schema: { type: 'string' } } },
  'GET /v1/watch': {
    'text/event-stream': {
      schema: { type: 'object', description: 'The data of each event, by event name.', properties: WATCH_EVENTS },
    },
  },
};

function responses(endpoint: string): object {
  const json = (schema: object): object => ({ 'application/json': { schema } });
  const content = OTHER_CONTENT[endpoint] ?? json(RESPONSES[endpoint as Endpoint]);
  return {
    200: { description: 'Success', content },
    ...(endpoint === 'GET /ready' ? { 503: { description: 'The node is not ready', content } } : {}),
    default: { description: 'Error', content: json({ $ref: '#/components/schemas/Error' }) },
  };
}
