/** Classifies the directives that no part of the translator has used. */
import type { Report } from '../translation/report.ts';
import { reportValue } from './differences.ts';
import type { Statement } from './parse.ts';

type Entry = readonly [names: RegExp, outcome: 'notNeeded' | 'different' | 'unsupported', message: string];

const names = (list: string): RegExp =>
  new RegExp(`^(?:${list.trim().split(/\s+/).join('|').replaceAll('*', '\\w*')})$`);

/** The directives that are translated if a route uses them. */
const TRANSLATABLE = names(`
  allow deny satisfy limit_except auth_basic auth_basic_user_file auth_request auth_request_set limit_req limit_req_zone
  limit_req_dry_run limit_req_status location server server_name listen upstream map geo set if return rewrite break root alias
  try_files internal error_page proxy_intercept_errors default_type add_header expires client_max_body_size proxy_pass
  grpc_pass *_set_header proxy_hide_header grpc_hide_header proxy_redirect proxy_cookie_* proxy_ssl* grpc_ssl_* gzip
  gzip_types gzip_min_length gzip_comp_level *_connect_timeout *_read_timeout *_next_upstream *_next_upstream_tries
  keepalive_timeout client_header_timeout set_real_ip_from real_ip_* ssl ssl_certificate ssl_certificate_key
  ssl_protocols ssl_verify_client ssl_client_certificate ssl_verify_depth ssl_crl ssl_ocsp* ssl_reject_handshake ssl_preread
  proxy_timeout proxy_protocol proxy_pass_request_body proxy_method proxy_responses client_body_timeout
  access_log types index gzip_static brotli_static autoindex* etag if_modified_since disable_symlinks max_ranges proxy_cache`);

const CATALOG: readonly Entry[] = [
  [
    names(`user worker_* pid daemon master_process events load_module env pcre_jit thread_pool timer_resolution
      lock_file working_directory`),
    'notNeeded',
    'Flotilla manages its own process and threads.',
  ],
  [
    names(`sendfile* tcp_no* aio* directio* *_hash_*_size *_buffer_size *_buffers *_buffers_size *_temp_path zone
      *_temp_file_* *_buffering open_file_cache* reset_timedout_connection lingering_* keepalive keepalive_requests
      keepalive_time keepalive_disable *_socket_keepalive http2_* http3_* quic_* *_pool_size postpone_output
      client_body_in_* resolver resolver_timeout ssl_session_* ssl_dhparam preread_timeout proxy_protocol_timeout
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
    names('error_log log_* *_log_level rewrite_log open_log_file_cache uninitialized_variable_warn status_zone'),
    'notNeeded',
    'Nodes have their own logs and metrics.',
  ],
  [
    names(`fastcgi_* uwsgi_* scgi_* proxy_cache_* proxy_no_cache proxy_ignore_headers limit_conn_* sub_filter_* lua_*
      ssl_trusted_certificate ssl_stapling_* charset_* brotli_* js_import js_path auth_delay ssi_* zstd_*`),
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
  [names('include'), 'unsupported', 'The file cannot be read. Copy it, use --root, or import the output of nginx -T.'],
  [names('merge_slashes'), 'different', 'Routes always treat repeated slashes as one.'],
];

/** The other directives of nginx and of well-known modules that never keep a request from its backend. */
const HARMLESS = names(`
  least_conn least_time random ip_hash hash queue ntlm fair check check_http_* check_status keyval* geoip* userid*
  ssi* addition_types add_before_body add_after_body add_trailer add_*_inherit gunzip source_charset override_charset
  slice mp4* flv hls* f4f xslt_* xml_entities image_filter* random_index ancient_browser* modern_browser* read_ahead
  valid_referers stub_status status status_format api empty_gif dav_* create_full_put_path min_delete_depth memcached_*
  grpc_* proxy_bind* proxy_force_ranges proxy_ignore_client_abort proxy_store_access proxy_pass_trailers *_send_lowat
  send_lowat proxy_set_body proxy_pass_request_headers keepalive_min_timeout ssl_password_file ssl_certificate_cache
  ssl_key_log ssl_handshake_timeout ssl_alpn session_log* otel_* opentelemetry* opentracing* acme_* echo echo_*
  vhost_traffic_status vhost_traffic_status_zone vhost_traffic_status_display* vhost_traffic_status_filter*
  vhost_traffic_status_dump vhost_traffic_status_histogram_buckets vhost_traffic_status_bypass_* zstd_* fancyindex*
  subs_filter* pagespeed set_escape_uri set_unescape_uri js_set js_content js_var init_by_lua* init_worker_by_lua*
  log_by_lua* set_by_lua* content_by_lua*`);
/** For other directives, `off` may be the stricter value. */
const SWITCHES = names('modsecurity auth_jwt auth_ldap auth_gss auth_digest auth_oidc app_protect_enable testcookie');

/** Whether a directive may keep requests from a backend. That is assumed of a missing include and of unknown modules. */
export function mayRestrict({ name, args }: Statement): boolean {
  if (name === 'include' || name.endsWith('_input_headers') || name.endsWith('_allow_upstream')) return true;
  if (name === 'ssl_conf_command') return /verify|clientca|requestca/i.test(args[0] ?? '');
  if (SWITCHES.test(name)) return args[0] !== 'off';
  return !TRANSLATABLE.test(name) && !HARMLESS.test(name) && !CATALOG.some(([pattern]) => pattern.test(name));
}

export const restrictionAdvice = ({ name }: Statement): string =>
  name === 'include'
    ? 'The file cannot be read, and may restrict access. Copy it, use --root, or import the output of nginx -T.'
    : 'This directive may restrict access, and has no equivalent. Replace it by a filter or a plug-in.';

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
