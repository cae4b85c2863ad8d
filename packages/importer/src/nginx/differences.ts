/** Reports the differences from nginx that do not depend on how a directive is translated. */
import type { Report } from '../translation/report.ts';
import type { Statement } from './parse.ts';

/** These variables describe the response of a backend, and are empty until it arrives. */
export const RESPONSE_VARIABLES =
  'request_time|upstream_(?:addr|status|cache_status|response_length|bytes_(?:sent|received)|(?:connect|header|response)_time)';

const AVOIDED = 'A server that refuses a connection is avoided for two seconds, even with max_fails=0.';
const GENERAL = {
  http: [
    'Backends also get X-Forwarded-*, X-Real-IP, X-Request-Id and Via.',
    "A client's own X-Forwarded-For and X-Forwarded-Proto are replaced, unless it is in trustedProxies.",
    "The same holds for X-Forwarded-Host, X-Real-IP and X-Request-Id. A client's Forwarded, Proxy, X-Forwarded-Port and the like are removed.",
    "On ports 80 and 443, Host $host sends the client's Host unchanged: with its port, final dot and upper case.",
    'For HTTP/1.0 without Host, $host is empty instead of the first server_name, so redirects and headers that use it lack the name.',
    "Clients get the backend's Server, Date and X-Accel-* headers. X-Accel-* can only keep a response out of the cache.",
    'Backends get HTTP/1.1 with keep-alive. All routes accept upgrades, and https listeners offer HTTP/2.',
    'Buffered bodies share the bufferMaxBytes of their node. One timeout limits pauses on both sides of a response.',
    'Even a single server gets a repeatable request again after a reset. Unbuffered bodies above 64 KiB are not repeatable.',
    'If routes test the path, dot segments are normalized and ambiguous paths get 400.',
    '$uri and the groups of expressions keep their percent-encoding and repeated slashes.',
    'So does $request_uri in a rewrite. Headers that Connection names are removed, and a login prompt has a charset.',
    'proxy_redirect ignores the case of scheme and host.',
    'The text of a return has one media type for its whole location.',
    AVOIDED,
    'A request with an Idempotency-Key header is repeatable, even a POST.',
    'The names in the certificates, not server_name, decide which one a client gets.',
    'Routes without a backend have the body limit of their listener, not their own client_max_body_size.',
    'Error pages and header limits differ, redirects to a path stay relative, and only access_log starts a log.',
  ],
  stream: ['If one side closes its sending direction, the other stays open, as with proxy_half_close on.', AVOIDED],
};

/** Each expression tests the name and the arguments of a directive, joined by spaces. */
const BY_VALUE: readonly (readonly [RegExp, string])[] = [
  [/^resolver /, 'Nodes look up names with the resolver of their system.'],
  [/^server_tokens (?!on$)/, "The backend's Server header reaches clients. To hide it, use headers.response.remove."],
  [/^proxy_http_version (?!1\.1$)/, "Backends get HTTP/1.1, unless you set the pool's upstream.protocol."],
  [/^proxy_set_header upgrade [^$]/i, "Backends get the client's Upgrade header."],
  [
    /^(?:\w+_set_header|add_header|return|rewrite) .*\$\{?(?:(?:document_)?uri\b|\d)/,
    'The path keeps its percent-encoding and repeated slashes.',
  ],
  [
    /^(?:if \( ?\$request_uri !?~|map \$request_uri )/,
    'The path is tested after decoding and normalization, and a "?" without a query is ignored.',
  ],
  [/^http2 off/, 'Every https listener offers HTTP/2.'],
  [/^chunked_transfer_encoding off/, 'Responses of unknown length are chunked.'],
  [/^underscores_in_headers on/, 'Headers with other punctuation in their names, such as dots, are forwarded too.'],
  [/^ignore_invalid_headers off/, 'All header names that HTTP allows are forwarded. Requests with others get 400.'],
  [/^(?:absolute_redirect|server_name_in_redirect|port_in_redirect) on/, 'Redirects to a path stay relative.'],
  [/^proxy_half_close off/, 'Connections can be half-closed.'],
  [/^proxy_ignore_client_abort on/, 'A request can be cancelled if its client disconnects.'],
  [/^proxy_force_ranges on/, 'Only the backend can respond with a range.'],
  [/^proxy_cache_purge /, 'These requests reach the backend. Use flotilla purge instead.'],
  [/^(?:proxy|grpc)_ssl_(?:conf_command|password_file) /, 'TLS to backends has fixed settings, and needs plain keys.'],
  [
    /^(?:proxy|grpc)_ssl_certificate(?:_key)? (?:.*\$|(?:data|engine|store):)/,
    "The value is taken as the name of a file. Set the pool's tls.clientCertificate to a fixed certificate and key.",
  ],
  [/^ssl_session_tickets off/, 'Clients can resume TLS sessions with tickets.'],
  [/^keepalive_(?:requests|time) /, 'Connections take any number of requests. maxConnectionAgeMs limits their age.'],
  [/^keepalive_timeout (?:0+[a-z]*$|\S+ )/, 'Connections stay open for the next request, and this sets no header.'],
  [/^keepalive(?: 0|_disable (?!none$|msie6$))/, 'Connections are reused.'],
  [
    /^listen .* (?:(?:setfib|fastopen|backlog|rcvbuf|sndbuf|accept_filter|so_keepalive)=|multipath)/,
    'Options of the socket, such as backlog and so_keepalive, are ignored.',
  ],
  [/^worker_shutdown_timeout /, 'Nodes have their own limit for draining connections.'],
  [/^(?:preread|proxy_protocol|http2_idle|http2_recv)_timeout /, "The listener's timeouts apply instead."],
  [/^http2_push(?:_preload)? (?!off$)/, 'Flotilla does not push resources.'],
  [/^http2_max_/, 'Flotilla has its own limits for HTTP/2.'],
  [/^early_hints /, 'This condition has no effect: HTTP/2 clients get all 103 responses, and others get none.'],
  [/^msie_refresh on/, 'All clients get redirects.'],
  [/^recursive_error_pages on/, 'An error page never leads to another one.'],
  [/^auth_delay (?!0+[a-z]*$)/, 'Responses with status 401 are not delayed.'],
  [/^client_body_in_file_only (?!off$)/, 'Request bodies are not saved in files that a backend can read.'],
  [
    /^ssl_session_(?:timeout |ticket_key |cache off)/,
    'Sessions resume with the tickets of the cluster, for two hours.',
  ],
  [/^(?:proxy|grpc)_ssl_session_reuse off/, 'TLS sessions with backends may be resumed.'],
  [/^(?:proxy|grpc)_ssl_(?:alpn|key_log) /, 'Flotilla has no such setting for TLS to backends.'],
  [/^(?:proxy|grpc)_next_upstream_tries (?![01]$)/, 'There can be more attempts than servers, but at most 11.'],
  [/^grpc_read_timeout /, "Only a call's own grpc-timeout limits the wait for the start of its response."],
  [
    /^(?:proxy|grpc)_socket_keepalive on/,
    'TCP keep-alive probes cannot be configured. The idle timeouts end dead connections.',
  ],
  [/^ip_hash$/, 'The whole address is hashed, not only the first three octets of an IPv4 address.'],
  [/^hash \$request_uri\b/, 'Only the path is hashed, without the query.'],
  [/^hash \S+\$(?:binary_)?remote_addr\b/, "Only the client's address is hashed."],
  [
    /^(?:least_time|random two least_time)/,
    "Flotilla measures the load of a backend in its own way. See the pool's algorithm.",
  ],
  [/^limit_req_zone \$http_/, "Requests without this header are limited by their client's address."],
  [/^add_header (?:etag|last-modified) (?: always)?$/i, 'The header stays. To remove it, use headers.response.remove.'],
  [/^(?:\w+_set_header|add_header) .*\$\{?is_args/, 'The value has a "?" even if the request has no query.'],
  [/^(?:gzip|brotli)_static (?!off$)/, 'Files that end with .br, .zst and .gz are all used.'],
  [
    /^gzip_(?:vary off|proxied (?!.*any)|disable (?!msie6$)|http_version )/,
    'The compress filter has no such exception, and always adds Vary.',
  ],
  [
    new RegExp(
      `^(?:add_header|\\w+_set_header|auth_request_set|map|set|if|return) .*\\$\\{?(?:${RESPONSE_VARIABLES})\\b`,
    ),
    "Variables about the backend's response are empty, and an empty header is not sent.",
  ],
];

export function reportValue(statement: Statement, report: Report): void {
  const text = [statement.name, ...statement.args].join(' ');
  for (const [pattern, message] of BY_VALUE) if (pattern.test(text)) report.different(statement, message);
}

/** These differences come from defaults, so they have an entry of their own at the start of the section. */
export function reportDefaults(section: keyof typeof GENERAL, { file, line }: Statement, report: Report): void {
  const directive = { file, line, text: `(defaults of ${section})` };
  for (const message of GENERAL[section]) report.general(directive, message);
}
