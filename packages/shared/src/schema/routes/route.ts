/** Schema of a route. Cross-field rules are in `relations.ts`. */
import Type from 'typebox';
import { ACTION_FIELDS } from '../actions/index.ts';
import { closed, type CompleteStatic, headerMap, orNull, sparse, token, withDefault } from '../language/build.ts';
import { EXTENDED_CONDITIONS, NegationsSchema } from './conditions.ts';
import { bodyBytes, durationMs, text } from '../language/fields.ts';
import { filterList } from '../filters/index.ts';
import { HEADER_EDITS_MAX_COUNT, HEADER_VALUE_MAX_CHARS } from '../limits.ts';

const TimeoutsSchema = closed(
  {
    idleMs: sparse(5, durationMs(10, 'The maximum idle time within a request or response body.')),
    uploadMs: sparse(6, durationMs(10, 'The maximum time for which a client may pause within a request body.')),
    requestMs: sparse(5, durationMs(10, 'The maximum time from the end of a request to the start of its response.')),
    tunnelMs: sparse(5, durationMs(10, 'The maximum idle time of WebSockets and gRPC streams.')),
  },
  "Overrides the listener's timeouts for this route.",
);

const BufferingSchema = closed(
  {
    request: withDefault(
      Type.Boolean({ description: 'If true, a backend gets the request only when its whole body has arrived.' }),
      false,
    ),
    response: withDefault(
      Type.Boolean({
        description: 'If true, the response is read from the backend even while the client does not read.',
      }),
      false,
    ),
  },
  'Keeps slow clients from occupying a backend. Event streams, gRPC and upgrades are never delayed.',
);

const HeaderEditsSchema = {
  set: withDefault(
    headerMap(
      HEADER_VALUE_MAX_CHARS,
      HEADER_EDITS_MAX_COUNT,
      'Headers to add or replace, as a map from name to value.',
    ),
    {},
  ),
  remove: withDefault(
    Type.Array(token('A header name.'), {
      maxItems: HEADER_EDITS_MAX_COUNT,
      description: 'Headers with these names are not passed on. Case is ignored.',
    }),
    [],
  ),
};

export const RouteSchema = closed(
  {
    name: sparse(
      6,
      Type.String({
        pattern: '^[a-z0-9][a-z0-9._-]{0,252}$',
        description:
          'Gives the route its own metrics. Routes of a listener that have the same name are counted together.',
      }),
    ),
    match: withDefault(
      closed(
        {
          host: orNull(
            text(
              'Matches this host name, or all subdomains if written as `*.example.com`. Case and the port are ignored.',
            ),
          ),
          pathPrefix: orNull(text('Matches this path and all paths below it.')),
          path: orNull(
            text(
              'Matches exactly this path, with any query. `*` and `?` have no special meaning. It cannot be combined with `pathPrefix`.',
            ),
          ),
          method: orNull(token('Matches this request method, such as GET.')),
          header: withDefault(
            headerMap(
              HEADER_VALUE_MAX_CHARS,
              HEADER_EDITS_MAX_COUNT,
              'Matches requests that have all of these headers with these values.',
            ),
            {},
          ),
          sni: orNull(
            text(
              'Matches the server name (SNI) that the client sends. It applies to `tls` listeners, to `tcp` listeners with `tls`, and to routes with `passthrough`.',
            ),
          ),
          ...EXTENDED_CONDITIONS,
          not: sparse(5, NegationsSchema),
        },
        'The conditions of the route, all of which must match. A route without conditions matches every request.',
      ),
      {},
    ),
    ...ACTION_FIELDS,
    passthrough: sparse(
      5,
      Type.Boolean({
        description:
          'If true, an `https` listener forwards the connections for `match.sni` to the pool without decrypting them.',
      }),
    ),
    rewrite: withDefault(
      closed(
        {
          pathPrefix: orNull(text('Replaces the part of the path that `match.pathPrefix` matched.')),
          host: orNull(text('Replaces the Host header that is sent to the backend.')),
          path: sparse(
            5,
            text(
              'Replaces the whole path, and the query too if it contains a `?`. It can contain variables, such as `%{1}` for the first group of `match.pathRegex`.',
            ),
          ),
        },
        'Changes the request before it is forwarded.',
      ),
      {},
    ),
    headers: withDefault(
      closed(
        {
          ...HeaderEditsSchema,
          response: withDefault(
            closed(HeaderEditsSchema, 'Sets or removes headers before the response goes to the client.'),
            {},
          ),
        },
        'Changes to the request headers and, under `response`, to the response headers. Changes to requests also apply to trailers, and those to responses also to redirects and upgrades. They can replace headers that Flotilla adds, but not Content-Length or Transfer-Encoding.',
      ),
      {},
    ),
    filters: sparse(
      5,
      filterList('Steps such as authentication or compression. They run in order, after those of the listener.'),
    ),
    public: sparse(
      12,
      Type.Boolean({
        description:
          'If true, the route may serve paths that need an access rule on another host or port of the same backend. Its own filters still apply.',
      }),
    ),
    timeouts: sparse(5, TimeoutsSchema),
    buffering: sparse(6, BufferingSchema),
    maxRequestBodyBytes: sparse(5, bodyBytes("Overrides the listener's limit for request bodies. 0 means no limit.")),
    maxResponseBodyBytes: sparse(5, bodyBytes("Overrides the listener's limit for response bodies. 0 means no limit.")),
  },
  'A rule that forwards matching requests to a pool, or responds to them.',
);

export type RouteConfig = CompleteStatic<typeof RouteSchema>;
