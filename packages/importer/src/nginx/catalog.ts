/** Classifies the directives that no part of the translator has used. */
import type { Report } from '../translation/report.ts';
import { reportValue } from './differences.ts';
import { hasKnownForm, names } from './forms.ts';
import type { Statement } from './parse.ts';

type Entry = readonly [names: RegExp, outcome: 'notNeeded' | 'different' | 'unsupported', message: string];

/**
 * The directives that are translated if a route uses them. In all lists of this file, a wildcard may cover only a family
 * whose future members cannot restrict access either.
 */
const TRANSLATABLE = names(`
  allow deny satisfy limit_except auth_basic auth_basic_user_file auth_request auth_request_set limit_req limit_req_zone
  limit_req_dry_run limit_req_status location server server_name listen upstream map geo set if return rewrite break root alias
  try_files internal error_page proxy_intercept_errors default_type add_header expires client_max_body_size proxy_pass
  grpc_pass (?:proxy|grpc)_(?:set|hide)_header proxy_redirect proxy_cookie_(?:domain|path|flags) proxy_ssl gzip
  (?:proxy|grpc)_ssl_(?:alpn|certificate(?:_cache|_key)?|ciphers|conf_command|crl|key_log|name|password_file|protocols)
  (?:proxy|grpc)_ssl_(?:server_name|session_reuse|trusted_certificate|verify|verify_depth)
  gzip_types gzip_min_length gzip_comp_level *_connect_timeout *_read_timeout *_next_upstream *_next_upstream_tries
  keepalive_timeout client_header_timeout set_real_ip_from real_ip_header real_ip_recursive ssl ssl_certificate ssl_certificate_key
  ssl_protocols ssl_verify_client ssl_client_certificate ssl_verify_depth ssl_crl ssl_ocsp(?:_cache|_responder)? ssl_reject_handshake ssl_preread
  proxy_timeout proxy_protocol proxy_pass_request_body proxy_method proxy_responses client_body_timeout
  access_log types index gzip_static brotli_static autoindex* etag if_modified_since disable_symlinks max_ranges proxy_cache`);

const CATALOG: readonly Entry[] = [
  [
    names(`user worker_* pid daemon master_process events load_module env pcre_jit thread_pool timer_resolution
      lock_file working_directory debug_points ssl_engine ssl_object_cache_inheritable google_perftools_profiles mgmt`),
    'notNeeded',
    'Flotilla manages its own process and threads.',
  ],
  [
    names(`sendfile* tcp_no* aio* directio* *_hash_*_size *_buffer_size *_buffers *_buffers_size *_temp_path zone
      *_temp_file_* *_buffering open_file_cache* reset_timedout_connection lingering_* keepalive keepalive_requests
      keepalive_time keepalive_disable *_socket_(?:keepalive|rcvbuf|sndbuf) *_pool_size postpone_output
      http2_(?:*_size|*_timeout|max_concurrent_*|max_requests|push|push_preload) http3_(?:hq|max_concurrent_streams)
      quic_(?:active_connection_id_limit|bpf|gso|host_key|retry) ssl_certificate_compression
      client_body_in_* resolver resolver_timeout ssl_session_(?:cache|ticket_key|tickets|timeout) ssl_dhparam
      preread_timeout proxy_protocol_timeout
      *send_lowat read_ahead keepalive_min_timeout ssl_certificate_cache gzip_window gzip_hash`),
    'notNeeded',
    'Flotilla manages buffers, connections and name lookups itself.',
  ],
  [
    names(`http2 proxy_http_version chunked_transfer_encoding server_tokens gzip_vary gzip_proxied gzip_disable
      gzip_http_version proxy_pass_header underscores_in_headers ignore_invalid_headers *_in_redirect absolute_redirect
      proxy_ssl_session_reuse msie_* early_hints proxy_half_close recursive_error_pages
      proxy_ignore_client_abort proxy_force_ranges`),
    'notNeeded',
    'Flotilla has no such setting. See "Differences" in docs/migrate/nginx.md.',
  ],
  [
    names(`error_log log_* *_log_level rewrite_log open_log_file_cache uninitialized_variable_warn status_zone
      session_log* ssl_key_log otel_* opentelemetry* opentracing* vhost_traffic_status
      vhost_traffic_status_(?:zone|filter*|dump|histogram_buckets|bypass_*)`),
    'notNeeded',
    'Nodes have their own logs, traces and metrics.',
  ],
  [
    names('geoip_(?:city|country|org|proxy|proxy_recursive) geoip2 geoip2_proxy(?:_recursive)? valid_referers'),
    'notNeeded',
    'It only defines variables, which are reported where they are used.',
  ],
  [
    names(`fastcgi_* uwsgi_* scgi_* proxy_no_cache proxy_ignore_headers sub_filter_* lua_*
      proxy_cache_(?:background_update|bypass|convert_head|key|lock|lock_age|lock_timeout|max_range_offset|methods)
      proxy_cache_(?:min_uses|path|purge|revalidate|use_stale|valid) limit_conn_(?:dry_run|status|zone)
      ssl_trusted_certificate ssl_stapling_(?:file|responder|verify) charset_*
      brotli_* js_import js_path auth_delay ssi_* zstd_*`),
    'notNeeded',
    'It only configures a feature that is reported where it is switched on.',
  ],
  [
    names('ssl_ciphers ssl_prefer_server_ciphers ssl_ecdh_curve ssl_conf_command ssl_early_data ssl_stapling'),
    'different',
    'Flotilla has a fixed set of modern ciphers and curves, without early data or OCSP stapling.',
  ],
  [
    names('send_timeout *_send_timeout *_next_upstream_timeout'),
    'different',
    'timeouts.idleMs limits pauses in both directions, and timeouts.requestMs the wait for a response.',
  ],
  [names('proxy_requests'), 'different', 'A UDP session takes any number of datagrams from its client.'],
  [names('charset'), 'different', 'The Content-Type of a backend is forwarded unchanged.'],
  [names('http3'), 'different', 'Flotilla has no HTTP/3. Clients use HTTP/2.'],
  [names('brotli zstd'), 'different', 'Responses do not get this encoding until you add it to a compress filter.'],
  [
    names('slice'),
    'different',
    "The cache stores only whole responses, so the backend gets the client's own Range header.",
  ],
  [names('proxy_store'), 'unsupported', 'Flotilla does not save responses as files. Keep nginx for this, as a pool.'],
  [
    names('sub_filter subs_filter ssi add_before_body add_after_body gunzip'),
    'unsupported',
    'Response bodies are not changed. Configure the backend, or write a plug-in.',
  ],
  [names('limit_conn'), 'unsupported', "Consider the listener's maxConnectionsPerClient."],
  [names('limit_rate* proxy_limit_rate proxy_*load_rate'), 'different', 'Flotilla does not limit bandwidth.'],
  [names('mirror*'), 'unsupported', 'Add a mirror filter.'],
  [names('more_*_headers'), 'unsupported', 'Add a headers filter.'],
  [names('split_clients'), 'unsupported', "Use a route's split."],
  [names('health_check match'), 'unsupported', "Set the pool's health."],
  [names('state'), 'unsupported', 'List the backends in the pool. They can be changed through the API.'],
  [names('sticky'), 'unsupported', "Set the pool's affinity."],
  [names('mail'), 'unsupported', 'Flotilla has no mail proxy. Forward these ports with tcp listeners.'],
  [names('rtmp'), 'unsupported', 'Flotilla has no RTMP server. Keep nginx for it, behind a tcp listener.'],
  [names('include'), 'unsupported', 'The file cannot be read. Copy it, use --root, or import the output of nginx -T.'],
  [names('merge_slashes'), 'different', 'Routes always treat repeated slashes as one.'],
];

/** The other directives of nginx and of well-known modules that never keep a request from its backend. */
const HARMLESS = names(`
  least_conn least_time random ip_hash hash queue ntlm fair check check_http_* check_status keyval* userid*
  ssi* addition_types add_before_body add_after_body add_trailer add_*_inherit gunzip source_charset override_charset
  slice mp4* flv hls* f4f xslt_* xml_entities image_filter* random_index ancient_browser* modern_browser* read_ahead
  stub_status status status_format api empty_gif dav_access dav_methods dav_ext_* create_full_put_path min_delete_depth memcached_*
  grpc_(?:bind|ignore_headers|intercept_errors|pass_header)
  proxy_bind* proxy_force_ranges proxy_ignore_client_abort proxy_store_access proxy_pass_trailers *_send_lowat
  send_lowat proxy_set_body proxy_pass_request_headers keepalive_min_timeout ssl_password_file ssl_certificate_cache
  ssl_handshake_timeout ssl_alpn acme_* echo echo_* vhost_traffic_status_display* zstd_* fancyindex*
  subs_filter* pagespeed set_escape_uri set_unescape_uri js_set js_content js_var init_by_lua* init_worker_by_lua*
  set_by_lua* content_by_lua*`);
/** For other directives, `off` may be the stricter value. */
const SWITCHES = names('modsecurity auth_jwt auth_ldap auth_gss auth_digest auth_oidc app_protect_enable testcookie');
const HARMLESS_SSL_COMMAND =
  /^(?:Options|Cipher(?:String|suites)|Curves|Groups|SignatureAlgorithms|M(?:in|ax)Protocol|RecordPadding|NumTickets)$/i;

const isListed = (name: string): boolean =>
  TRANSLATABLE.test(name) || HARMLESS.test(name) || CATALOG.some(([pattern]) => pattern.test(name));

const hasUnknownForm = (statement: Statement): boolean =>
  isListed(statement.name) && !hasKnownForm(statement, TRANSLATABLE.test(statement.name));

/** Whether a directive may keep requests from a backend. That is assumed of a missing include and of all that is unknown. */
export function mayRestrict(statement: Statement): boolean {
  const { name, args } = statement;
  if (name === 'include' || name.endsWith('_input_headers') || name.endsWith('_allow_upstream')) return true;
  if (name === 'ssl_conf_command') return !HARMLESS_SSL_COMMAND.test(args[0] ?? '');
  if (SWITCHES.test(name)) return args.join() !== 'off';
  return !isListed(name) || hasUnknownForm(statement);
}

export const UNKNOWN_FORM =
  'This form of the directive is not known, and may restrict access. Rewrite it, and import again.';

export function restrictionAdvice(statement: Statement): string {
  if (statement.name === 'include')
    return 'The file cannot be read, and may restrict access. Copy it, use --root, or import the output of nginx -T.';
  if (hasUnknownForm(statement)) return UNKNOWN_FORM;
  return 'This directive may restrict access, and has no equivalent. Replace it by a filter or a plug-in.';
}

const LINE_OF_TABLE: Entry = [TRANSLATABLE, 'notNeeded', 'See the outcome of its block.'];

/** Gives an outcome to every directive that has none yet, unless it is unknown. */
export function classifyRest(statements: readonly Statement[], report: Report): void {
  const unhandled = new Set(report.unhandled());
  const visit = (statement: Statement, inherited: Entry | undefined, isInternal: boolean): void => {
    const entry = unhandled.has(statement) ? (inherited ?? entryOf(statement, isInternal)) : undefined;
    if (entry !== undefined) report[entry[1]](statement, entry[2]);
    if (statement.name === 'types') return;
    if (inherited !== LINE_OF_TABLE) reportValue(statement, report);
    const children = statement.children ?? [];
    const hasInternal = children.some(({ name }) => name === 'internal');
    const isTable = /^(?:map|geo|split_clients|charset_map|match)$/.test(statement.name);
    for (const child of children)
      visit(child, isTable && child.name !== 'include' ? LINE_OF_TABLE : entry, hasInternal);
  };
  for (const statement of statements) visit(statement, undefined, false);
}

function entryOf({ name, args }: Statement, isInternal: boolean): Entry | undefined {
  if (isInternal && /^(?:alias|root|\w+_pass)$/.test(name))
    return [TRANSLATABLE, 'unsupported', 'Flotilla ignores X-Accel-Redirect. Let the backend send the content.'];
  if (name === 'keepalive_timeout' || name === 'set_real_ip_from')
    return [TRANSLATABLE, 'different', 'Flotilla has this setting only for a whole listener, so it is ignored here.'];
  const entry = CATALOG.find(([pattern]) => pattern.test(name));
  if (entry?.[1] === 'notNeeded') return entry;
  if (TRANSLATABLE.test(name)) return [TRANSLATABLE, 'notNeeded', 'No imported route uses it.'];
  if (args[0] === 'off' && name !== 'merge_slashes') return [TRANSLATABLE, 'notNeeded', 'It is switched off.'];
  if (entry !== undefined || !HARMLESS.test(name)) return entry;
  return [HARMLESS, 'unsupported', 'Flotilla has no equivalent, so it is ignored. Check whether you need it.'];
}
