/**
 * Lists the arguments and blocks that the translator understands. A later release of nginx can give another form of a
 * known directive any meaning, so such a form counts as a restriction.
 */
import type { Statement } from './parse.ts';

export const names = (list: string): RegExp =>
  new RegExp(`^(?:${list.trim().split(/\s+/).join('|').replaceAll('*', '\\w*')})$`);

/** In these expressions, each argument follows a space, and `X` stands for any argument. */
const form = (source: string): RegExp => new RegExp(`^(?:${source.replaceAll(/\bX\b/g, '\\S+')})$`);

const BLOCKS = names(`http stream events mail rtmp mgmt server location if limit_except upstream map geo types
  split_clients charset_map match geoip2 otel_exporter acme_issuer`);
const METHOD = 'GET|HEAD|POST|PUT|DELETE|MKCOL|COPY|MOVE|OPTIONS|PROPFIND|PROPPATCH|LOCK|UNLOCK|PATCH|QUERY';
const TEST = '!?-[fdex] X|\\$X(?: (?:!?=|!?~\\*?)(?: X)?)?';
const SERVER_OPTION =
  'backup|down|drain|resolve|(?:weight|max_fails|fail_timeout|max_conns|slow_start|route|service)=X';
const ONE_ARGUMENT = form(' X');

/** The translatable directives that do not take exactly one argument of any kind. */
const FORMS: readonly (readonly [RegExp, RegExp])[] = [
  [names('internal break types'), form('')],
  [names('location'), form(' (?:=|\\^~|~\\*?) X| (?:[/@$=~]|\\^~)\\S*| ""')],
  [names('server'), form(`| X(?: (?:${SERVER_OPTION}))*`)],
  [names('if'), form(` \\( ?(?:${TEST}) ?\\)`)],
  [names('rewrite'), form(' X X(?: (?:last|break|redirect|permanent))?')],
  [names('limit_except'), new RegExp(`^(?: (?:${METHOD}))+$`, 'i')],
  [names('satisfy'), form(' all| any')],
  [names('limit_req'), form('(?: (?:(?:zone|burst|delay)=X|nodelay))+')],
  [names('limit_req_zone'), form(' X(?: (?:(?:zone|rate)=X|sync))+')],
  [names('ssl_protocols'), form('(?: (?:SSLv[23]|TLSv1(?:\\.[123])?))+')],
  [names('proxy_protocol'), form(' (?:on|off|v1|v2)')],
  [names('add_header'), form(' X X(?: always)?')],
  [names('disable_symlinks'), form(' (?:on|off|if_not_owner)(?: from=X)?')],
  [
    names(`ssl ssl_preread ssl_reject_handshake proxy_ssl (?:proxy|grpc)_ssl_verify real_ip_recursive limit_req_dry_run
      underscores_in_headers ignore_invalid_headers merge_slashes proxy_pass_request_(?:body|headers)`),
    form(' on| off'),
  ],
  [names('set map auth_request_set (?:proxy|grpc)_set_header'), form(' X X')],
  [names('return geo expires keepalive_timeout proxy_redirect proxy_cookie_(?:domain|path)'), form(' X(?: X)?')],
  [
    names(`listen server_name index try_files error_page access_log gzip_types proxy_cookie_flags *_next_upstream
      (?:proxy|grpc)_ssl_(?:protocols|conf_command|alpn|certificate_cache)`),
    form('(?: X)+'),
  ],
];

const LISTEN_OPTION = names(`default default_server ssl http2 spdy quic udp proxy_protocol bind deferred reuseport
  multipath ipv6only=(?:on|off) (?:setfib|fastopen|backlog|rcvbuf|sndbuf|accept_filter|so_keepalive)=.+`);

/** An option of `listen` applies to all servers of its socket, so it is not checked with the forms of one server. */
export const isKnownListenOption = (option: string): boolean => LISTEN_OPTION.test(option);

/** The arguments of other directives than the translatable ones are not read, so they can have any form. */
export function hasKnownForm({ name, args, children }: Statement, isTranslatable: boolean): boolean {
  const isBlock = BLOCKS.test(name) && !(name === 'server' && args.length > 0);
  if (isBlock !== (children !== null)) return false;
  const expected = FORMS.find(([pattern]) => pattern.test(name))?.[1] ?? (isTranslatable ? ONE_ARGUMENT : null);
  return expected?.test(args.map((arg) => ` ${arg.replaceAll(/\s/g, '_') || '""'}`).join('')) ?? true;
}
