/** Generates sites with access rules for nginx and HAProxy, and requests that try to get past them. */
import type { SeededRandom } from '../../harness/random.ts';
import type { RawRequest } from './raw-requests.ts';

/** The part of a request that a rule reads. */
type Part = 'query' | 'cookie' | 'header' | 'path' | 'method' | 'client' | 'login';
/** The text of a condition or a rule. With `mayClose`, it has no translation. */
type Rule = readonly [text: string, parts: Part | readonly Part[], mayClose?: boolean];

interface Site {
  readonly host: string;
  readonly rule: string;
  readonly parts: readonly Part[];
  readonly mayClose: boolean;
}

const basic = (credentials: string): string => `Authorization: Basic ${Buffer.from(credentials).toString('base64')}`;
const words = (text: string): string[] => text.split(/\s+/);

/**
 * The plain and the unusual forms of each part. Other spellings of a plain path or host are left out, because Flotilla
 * treats them as the plain one.
 */
const FORMS: Readonly<Record<Part, readonly [plain: string[], unusual: string[]]>> = {
  query: [
    ['', ...words('k=red k=blue k=0 k=redder j=1 j=1&k=red k=blue&j=1')],
    words(`K=red k=RED k k= k&k=red k=&k=red k=red&k=blue k=blue&k=red k=0&k=red k=%72ed %6b=red k=%30 kk=red k=r+d
      j=1;k=red k=red;j=1 j=?k=red j=k=red &k=red k=re&d k=r&j=d K=blue&k=red k=red%00 k=red%zz k=blue;k=red j=.php`),
  ],
  cookie: [
    ['', 'k=red', 'k=blue', 'k=0', 'j=1', 'j=1; k=red', 'k=blue; j=1', 'k=redder'],
    ['K=red', 'k=RED', 'k=', 'k', 'k; k=red', 'k=red; k=blue', 'k=blue; k=red', 'k=; k=red', 'k="red"', 'k=""', 'k="0"']
      .concat(['j=1,k=red', 'j=1, k=blue; k=red', 'k=red,j=1', 'k =red', 'k= red', 'k= 0', 'k=red ; j=1', 'j=1;k=red'])
      .concat(['j="; k=red; "', 'j=1;\tk=red', 'k=blue\r\nCookie: k=red', 'k=red\r\nCookie: k=blue', 'kk=red'])
      .concat(['j=1;  k=blue; k=red', 'k=r; j=d']),
  ],
  header: [
    ['', 'X-K: red', 'X-K: blue', 'X-K: 0', 'x-k: redder'],
    ['X-K:', 'X-K: RED', 'X_K: red', 'X_K: blue\r\nX-K: red', 'X-K: red, blue', 'X-K: blue, red', 'X-K: blue ,red']
      .concat(['X-K: "red"', 'X-K: "a,red,b"', 'X-K: r,d', 'X-K: "r,d"', 'X-K: ,', 'X-K: a, re', 'X-K: red ,a'])
      .concat(['X-K: red\r\nX-K: blue', 'X-K: blue\r\nX-K: red', 'X-K: 0\r\nX-K: red', 'X-K:\r\nX-K: red']),
  ],
  path: [
    words('/ /a /a/ /a/b /a/b/c /ab /b /a/x.php /b/x.php /A /old/b /old/x'),
    words('/a/x%0ay /a/x.php%0a /a%5Cb /a%25b /a/x.PHP /a/x.php/y /a;b /a/.git /a%2Fb'),
  ],
  method: [words('GET POST DELETE PUT HEAD'), words('PROPPATCH PATCH OPTIONS')],
  client: [
    ['127.0.0.1', '127.1.0.1', '127.1.0.5', '127.2.0.1', '127.8.0.1 127.1.0.1', '127.8.0.1 127.2.0.1'].concat(
      words('2002:7f01:5::1 2002:7f02:1::1 ::127.1.0.1 2001:db8::1').map((ip) => `127.8.0.1 ${ip}`),
    ),
    ['127.2.0.1 127.1.0.1', '127.8.0.1 127.1.0.1, 127.8.0.2', '127.8.0.1 127.1.0.1, 127.2.0.1', '127.8.0.1'],
  ],
  login: [
    ['', basic('alice:secret')],
    [basic('alice:'), basic('eve:secret'), 'Authorization: Bearer secret', 'X-Forwarded-Host: open.test'],
  ],
};

/** The first requests are plain. The others differ from a plain one in one part. */
export function requestsFor(site: Site, count: number, random: SeededRandom) {
  const forms = (kind: 0 | 1) => site.parts.flatMap((part) => FORMS[part][kind].map((form) => [part, form] as const));
  const some = <T>(items: readonly T[]): T[] => items.filter(() => random.chance(count / items.length));
  return ([0, 1] as const).flatMap((kind) =>
    some(forms(kind)).map(([chosen, form]): RawRequest & { site: Site; isPlain: boolean } => {
      const of = (part: Part): string =>
        part === chosen ? form : site.parts.includes(part) ? random.pick(FORMS[part][0]) : FORMS[part][0][0]!;
      const [query, cookie, [source = '', ...forwarded]] = [of('query'), of('cookie'), of('client').split(' ')];
      const lines = [
        `${of('method')} ${of('path')}${query && `?${query}`} HTTP/1.1`,
        `Host: ${site.host}`,
        cookie && `Cookie: ${cookie}`,
        of('header'),
        of('login'),
        forwarded.length > 0 ? `X-Forwarded-For: ${forwarded.join(' ')}` : '',
      ];
      return { site, head: lines.filter((line) => line !== '').join('\r\n'), source, isPlain: kind === 0 };
    }),
  );
}

const sitesOf = (rules: readonly Rule[]): Site[] =>
  rules.map(([rule, parts, mayClose = false], at) => ({ host: `s${at}.test`, rule, parts: [parts].flat(), mayClose }));

/** Returns random pairs of conditions, joined by `combine`. */
function pairs(conditions: readonly Rule[], random: SeededRandom, combine: (a: string, b: string) => string): Rule[] {
  return Array.from({ length: 24 }, () => {
    const [a, b] = [random.pick(conditions), random.pick(conditions)];
    return [combine(a[0], b[0]), [...new Set([a[1], b[1]].flat())], a[2] === true || b[2] === true];
  });
}

const PASS = 'proxy_pass http://127.0.0.1:9001;';
const ROOT = `location / { ${PASS} }`;
const LOGIN = 'auth_basic Staff; auth_basic_user_file DIR/users.htpasswd;';
const OFFICE = 'deny 127.1.0.5; allow 127.1.0.0/16; deny all;';
const REAL_IP = 'set_real_ip_from 127.8.0.0/16; real_ip_header X-Forwarded-For;';
const VARIABLES = [
  ['$arg_k', 'query'],
  ['$cookie_k', 'cookie'],
  ['$http_x_k', 'header'],
] as const;

/** The authentication server is `AUTH_SERVER`. */
const authRequest = (settings: string): string =>
  `location / { auth_request /check; ${PASS} } location = /check { internal; ${settings} proxy_pass http://127.0.0.1:8081; }`;
const AUTH_SERVER = `server { listen 127.0.0.1:8081; set_real_ip_from 127.0.0.1;
  if ($http_x_forwarded_host = staff.test) { return 403; }
  if ($http_x_forwarded_method = DELETE) { return 403; } if ($http_x_forwarded_uri ~ ^/b) { return 403; }
  if ($request_method != GET) { return 403; } if ($http_authorization = "") { return 401; } return 204; }`;

const NGINX_CONDITIONS: readonly Rule[] = [
  ...VARIABLES.flatMap(([variable, part]) =>
    ['', ' = red', ' = ""', ' ~ ^red$', ' ~* ^R', ' ~ r.d', ' ~ "(^|-)red"', ' ~ [^a-z]', ' ~ ^[a-z]*$'].map(
      (test): Rule => [variable + test, part],
    ),
  ),
  ['$arg_j = 1', 'query'],
  ['$cookie_j = 1', 'cookie'],
  ['$args ~ k=red', 'query'],
  ['$request_method = DELETE', 'method'],
  ['$request_method ~ ^(PUT|P)', 'method'],
  ['$remote_addr = 127.1.0.1', 'client'],
  ['$remote_addr = 127.1.0.0/16', 'client'],
  ['$uri ~ \\.php$', 'path'],
  ['$uri ~ [%\\x5c]', 'path'],
  ['$request_uri ~ ^/a/b', 'path'],
];

const NGINX_RULES: readonly Rule[] = [
  [`${OFFICE} ${ROOT} location /a { deny 127.2.0.1; ${PASS} location /a/b { ${PASS} } }`, ['client', 'path']],
  [`location / { satisfy any; ${OFFICE} ${LOGIN} ${PASS} }`, ['client', 'login']],
  [`${LOGIN} ${ROOT} location /a { auth_basic off; ${PASS} location ~ php { ${OFFICE} ${PASS} } }`, ['login', 'path']],
  [`location / { limit_except GET { ${OFFICE} } ${PASS} }`, ['client', 'method']],
  [`${ROOT} location /a { internal; ${PASS} location /a/b { ${PASS} } }`, 'path'],
  [`location / { deny all; } location ~ ^/a/.+$ { ${PASS} }`, 'path'],
  [`${ROOT} location ^~ /a { ${PASS} } location /a/b { ${PASS} } location ~* (php|c)$ { deny all; }`, 'path'],
  [`${ROOT} location /a%b { deny all; } location ~ "\\x5c" { deny all; }`, 'path'],
  [`rewrite ^/old/(.*) /a/$1 last; location ^~ /a/ { ${PASS} } location /a/b { deny all; }`, 'path', true],
  [`rewrite ^ /a?k=red last; location / { if ($arg_k = red) { return 403; } ${PASS} }`, 'query'],
  [`if ($outside) { return 403; } ${ROOT}`, 'client'],
  [`if ($request_uri ~ ^//) { return 403; } ${ROOT}`, 'path', true],
  [authRequest('proxy_set_header X-Forwarded-Uri $request_uri;'), ['login', 'path']],
  [authRequest('proxy_set_header X-Forwarded-Host staff.test;'), 'login'],
  [authRequest('proxy_set_header X-Forwarded-Method DELETE;'), 'login'],
  [authRequest('proxy_set_header X-Forwarded-Uri /b;'), 'login'],
  [authRequest('proxy_pass_request_headers off;'), 'login', true],
  [authRequest('proxy_method POST;'), 'login', true],
];

export function nginxSites(random: SeededRandom): { source: string; sites: Site[] } {
  const maps = VARIABLES.flatMap(([variable, part], at) =>
    ['default 0; red 1; ~^b 1;', 'default 1; ~^[a-z]*$ 0;', 'default 1; "" 0; RED 0;'].map((entries, index) => ({
      text: `map ${variable} $m${at}${index} { ${entries} }`,
      condition: [`$m${at}${index}`, part] as const,
    })),
  );
  const conditions = [...NGINX_CONDITIONS, ...maps.map(({ condition }) => condition)];
  const allowIf = (text: string): string => `set $ok 0; if (${text}) { set $ok 1; } if ($ok = 0) { return 403; }`;
  const denyIf = (text: string): string =>
    / [=~]/.test(text) && random.chance(0.5)
      ? `if (${text.replace(/ (?=[=~])/, ' !')}) { return 403; }`
      : allowIf(text);
  const sites = sitesOf([
    ...conditions.map(([text, parts]): Rule => [`if (${text}) { return 403; } ${ROOT}`, parts]),
    ...conditions.map(([text, parts]): Rule => [`location / { ${denyIf(text)} ${PASS} }`, parts]),
    ...pairs(
      conditions.filter(([, part]) => part !== 'path'),
      random,
      (a, b) => `set $t ""; if (${a}) { set $t a; } if (${b}) { set $t "\${t}b"; } ${denyIf('$t = ab')} ${ROOT}`,
    ),
    ...NGINX_RULES,
  ]);
  const servers = sites.map(({ host, rule }) => `server { listen 127.0.0.1:8080; server_name ${host}; ${rule} }`);
  const settings = [
    `${REAL_IP} underscores_in_headers on;`,
    'geo $outside { default 1; 127.1.0.0/16 0; 127.2.0.1 0; 127.2.0.1 1; }',
    ...maps.map(({ text }) => text),
  ];
  return { source: `events {}\nhttp {\n${[...settings, ...servers, AUTH_SERVER].join('\n')}\n}\n`, sites };
}

const FETCHES = [
  ['url_param(k)', 'query'],
  ['url_param(k),url_dec', 'query'],
  ['req.cook(k)', 'cookie'],
  ['req.hdr(x-k)', 'header'],
  ['req.fhdr(x-k)', 'header'],
] as const;

const HAPROXY_CONDITIONS: readonly Rule[] = [
  ...FETCHES.flatMap(([fetch, part]) =>
    ['-m found', '-m str red', '-i -m beg R', '-m end ed', '-m sub e', '-m reg ^r.d$', '-m len 3'].map(
      (test): Rule => [`{ ${fetch} ${test} }`, part],
    ),
  ),
  ['{ urlp(j) 1 }', 'query'],
  ['{ hdr(x-k) -f DIR/colors.lst -i blue }', 'header'],
  ['{ hdr(x-k),map(DIR/colors.map,no) -m str yes }', 'header'],
  ['{ path_beg /a/ }', 'path'],
  ['{ path_end -i .php }', 'path'],
  ['{ path_dir b }', 'path'],
  ...['url /a', 'url_end .php', 'url_sub red', 'url_reg ^/a(/|$)', 'url_reg ^/a$', 'url_reg r[a-z]d'].map(
    (test): Rule => [`{ ${test} }`, ['path', 'query']],
  ),
  ['{ method DELETE PUT }', 'method'],
  ['METH_GET', 'method'],
  ['{ src 127.1.0.0/16 }', 'client'],
  ['{ src -m str 127.1.0.0/16 127.2.0.1 }', 'client'],
  ['{ src ::/0 }', 'client'],
];

const HAPROXY_RULES: readonly Rule[] = [
  ...FETCHES.flatMap(([fetch, part]): Rule[] => [
    [`http-request set-var(txn.k) ${fetch} | http-request deny unless { var(txn.k) -m str red }`, part],
    [`http-request set-var(txn.k) ${fetch} | http-request deny if { var(txn.k,red) -m str red }`, part],
    [
      `http-request set-var(txn.k) str(red) | http-request set-var(txn.k) ${fetch} | http-request deny if { var(txn.k) -m str red }`,
      part,
    ],
  ]),
  [
    'http-request set-var(txn.k) hdr(x-k) | http-request del-header X-K | http-request deny if { var(txn.k) -m str red }',
    'header',
  ],
  ['http-request auth unless { http_auth(staff) } || { cook(k) red }', ['login', 'cookie']],
  ['http-request allow if { http_auth(staff) } | http-request deny if { path_beg /a }', ['login', 'path']],
  ['tcp-request content reject if { src 127.1.0.0/16 } !{ src 127.1.0.5 }', 'client'],
  ['http-request deny if { src,map_ip(DIR/clients.map,allow) -m str deny }', 'client'],
  ['http-request deny unless { src,map_ip(DIR/clients.map) -m str deny }', 'client'],
  ['http-request deny unless { src,map_ip(DIR/ambiguous.map) -m str allow }', 'client', true],
  ['stats uri /a | stats auth root:hunter2', 'path'],
  ['http-request return status 403 if { url_reg k.*d }', 'query', true],
  ['http-request set-path /b | http-request deny if { url_sub red }', 'query', true],
  ['http-request deny if { path_reg [%] }', 'path', true],
];

export function haproxySites(random: SeededRandom): { source: string; sites: Site[] } {
  const refuse = (): string => `http-request ${random.pick(['deny', 'deny', 'return status 403', 'tarpit', 'reject'])}`;
  const not = (): string => random.pick(['', '!']);
  const simple = HAPROXY_CONDITIONS.filter(([text]) => !/-m (reg|len)|map|url[ _][^p]/.test(text));
  const distinct = (a: string, b: string): boolean => !/hdr|path|cook/.test(a) || !/hdr|path|cook/.test(b);
  const sites = sitesOf([
    ...HAPROXY_CONDITIONS.flatMap(([text, parts]): Rule[] => [
      [`${refuse()} if ${text}`, parts],
      [random.pick([`${refuse()} unless ${text}`, `http-request allow if ${text} | ${refuse()}`]), parts],
      [`use_backend if ${not()}${text}`, parts],
    ]),
    // One condition cannot have two expressions for the same header, cookie or path.
    ...pairs(simple, random, (a, b) =>
      distinct(a, b)
        ? `${refuse()} ${random.pick(['if', 'unless'])} ${not()}${a} ${random.pick(['', '|| '])}${not()}${b}`
        : `${refuse()} if ${a} || ${b}`,
    ),
    ...HAPROXY_RULES,
  ]);
  const server = '  server s 127.0.0.1:9001';
  const selections = sites.map(({ host, rule }) => {
    const own = rule.startsWith('use_backend')
      ? `  use_backend refusing if { hdr(host) ${host} }${rule.slice(14)}\n`
      : '';
    return `${own}  use_backend ${host} if { hdr(host) ${host} }`;
  });
  const backends = sites.map(({ host, rule }) =>
    [`backend ${host}`, ...(rule.startsWith('use_backend') ? [] : rule.split(' | ')), server].join('\n  '),
  );
  const head = `defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  timeout tarpit 1ms
userlist staff
  user alice insecure-password secret
backend refusing
  http-request deny
${server}
frontend web
  bind 127.0.0.1:8080
  http-request set-src hdr(x-forwarded-for) if { src 127.8.0.0/16 }`;
  return { source: `${[head, ...selections, ...backends].join('\n')}\n`, sites };
}
