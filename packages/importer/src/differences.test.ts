/**
 * Checks that settings which the import drops or approximates are not reported as translated. The differences that a
 * response shows are compared with the original programs in test/interop/import/differences.suite.ts.
 */
import { expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText, type TextResult } from './testing.ts';

type Import = () => Promise<TextResult>;

const haproxy =
  (lines: string, global = 'daemon'): Import =>
  () =>
    importHaproxy(
      `global | ${global} | listen a | mode http | bind :80 accept-proxy | ${lines} | server s 10.0.0.1:80`,
    );
const logged = (lines: string, target = 'local0'): Import =>
  haproxy(`log global | option httplog | ${lines}`, `log /dev/log ${target}`);
const stream =
  (lines: string): Import =>
  () =>
    importHaproxy(`listen a | ${lines} | server s 10.0.0.1:80`);
const nginx =
  (location: string, http = ''): Import =>
  () =>
    importText(
      { 'nginx.conf': `http { ${http} server { root /srv; location / { ${location} } } }` },
      { format: 'nginx' },
    );
const retrying = (causes: string): Import => nginx(`proxy_pass http://10.0.0.1; proxy_next_upstream ${causes};`);
const keepalived =
  (text: string): Import =>
  () =>
    importText({ 'keepalived.conf': text.replaceAll('; ', '\n') }, { format: 'keepalived' });
const tracking = (setting: string): Import =>
  keepalived(`vrrp_track_process p {; process haproxy; ${setting}; }
    vrrp_instance a {; interface eth0; virtual_ipaddress {; 10.0.0.9/24; }; track_process {; p; }; }`);
const scripted = (setting: string): Import =>
  keepalived(`vrrp_script p {; script "pidof haproxy"; ${setting}; }
    vrrp_instance a {; interface eth0; virtual_ipaddress {; 10.0.0.9/24; }; track_script {; p; }; }`);

const COUNTING = 'http-request track-sc0 src | http-request deny if { sc_http_req_rate(0) gt 5 }';
const WEIGHTED = `virtual_server 10.0.0.9 80 {; lb_algo wrr; lb_kind NAT; protocol TCP
  real_server 10.0.0.1 80 {; weight 5000; }; real_server 10.0.0.2 80 {; weight 1; }; }`;

it.each<readonly [directive: string, remark: string, run: Import]>([
  ...(
    [
      ['hard-stop-after 30s', 'draining'],
      ['ssl-skip-self-issued-ca', 'whole chain'],
      ['tune.ssl.default-dh-param 2048', 'ciphers'],
      ['tune.ssl.lifetime 60', 'two hours'],
      ['tune.h2.max-concurrent-streams 10', 'streams'],
      ['h2-workaround-bogus-websocket-clients', 'WebSockets'],
      ['maxcomprate 100', 'Compression'],
      ['harden.reject-privileged-ports.tcp on', 'below 1024'],
      ['maxzlibmem 50', 'does not stop'],
      ['tune.comp.maxlevel 9', 'level'],
      ['tune.maxrewrite 4096', 'reserve'],
      ['tune.bufsize 8192', 'does not lower'],
      ['tune.ssl.hard-maxrecord 1400', 'records'],
      ['tune.ssl.keylog on', 'TLS keys'],
      ['ssl-provider fips', 'provider'],
      ['ssl-load-extra-files key ocsp', 'ocsp'],
    ] as const
  ).map(([line, remark]) => [line, remark, haproxy('retries 1', line)] as const),
  ['listen a', 'without 400 or 408', haproxy('retries 1')],
  ['(defaults of http)', 'refuses a connection is avoided', retrying('off')],
  ['dontlog-normal', 'no access log', logged('option dontlog-normal')],
  ['logasap', 'when it ends', logged('option logasap')],
  ['/dev/log', 'not sampled', logged('retries 1', 'sample 1:10 local0')],
  ['/dev/log', 'in spite of this level', logged('retries 1', 'local0 notice')],
  ['set-log-level', 'also has', logged('http-request set-log-level silent')],
  ['stick-table', 'number of sessions', haproxy('stick-table type ip size 1k | stick on src')],
  ['stick-table', 'counted', haproxy(`stick-table type ip size 1k store http_req_rate(10s) | ${COUNTING}`)],
  ['dst_port', 'PROXY header', haproxy('http-request set-header X-A 1 if { dst_port 443 }')],
  ['env(', 'read once', haproxy('http-request deny if { env(STAGE) -m found }')],
  ['WAIT_END', 'at once', haproxy('tcp-request inspect-delay 5s | tcp-request content accept if WAIT_END')],
  ['silent-drop', 'notified', haproxy('tcp-request session silent-drop if { src 10.1.0.0/16 }')],
  ...(
    [
      ['http-request set-var(sess.a) str(1) if { path /a }', 'later requests'],
      ['tcp-response content reject if { src 10.1.0.0/16 }', 'before it reaches'],
    ] as const
  ).map(([line, remark]) => [line, remark, haproxy(line)] as const),
  ['log global', 'not logged', haproxy('log global', 'log /dev/log local0')],
  ['/dev/log', 'in spite of this level', logged('retries 1', 'mail notice')],
  [
    'listen a',
    'case of a TLS server name',
    stream('bind :443 | use-server s if { req.ssl_sni a.example } | server t 10.0.0.2:80'),
  ],
  [
    'bind :443',
    'sctl files',
    () => importHaproxy('listen a | bind :443 ssl crt /a.pem | server s 10.0.0.1:80', { 'a.pem.ocsp': '' }),
  ],
  ['proxy_ssl_certificate', 'name of a file', nginx('proxy_pass https://10.0.0.1; proxy_ssl_certificate /$host.pem;')],
  [
    'grpc_ssl_certificate_key',
    'name of a file',
    nginx('grpc_pass grpcs://10.0.0.1; grpc_ssl_certificate /a.pem; grpc_ssl_certificate_key engine:pkcs11:a;'),
  ],
  ['next_upstream', 'refused connections', retrying('timeout')],
  ['next_upstream', 'after a reset', retrying('http_502')],
  ['next_upstream', 'after a timeout', retrying('error http_504')],
  [
    'weight=5000',
    'rounded',
    nginx('proxy_pass http://a;', 'upstream a { server 10.0.0.1 weight=5000; server 10.0.0.2; }'),
  ],
  ['grpc_pass', 'grpc-timeout', nginx('grpc_pass 10.0.0.1:9000;')],
  ['socket_keepalive', 'probes', nginx('grpc_pass 10.0.0.1:9000; grpc_socket_keepalive on;')],
  ['garp_master_repeat', 'timing', keepalived(`global_defs {; vrrp_garp_master_repeat 9; }; ${WEIGHTED}`)],
  ['lvs_flush', 'IPVS', keepalived(`global_defs {; lvs_flush; }; ${WEIGHTED}`)],
  ['weight 5000', 'rounded', keepalived(WEIGHTED)],
  ['weight 2', 'priority', tracking('weight 2')],
  ['delay 5', 'when an address moves', tracking('delay 5')],
  ['quorum_max', 'not counted', tracking('quorum_max 0')],
  ['interval 9', 'when an address moves', scripted('interval 9')],
  ['timeout 9', 'when an address moves', scripted('timeout 9')],
  ['disable_local_igmp', 'sysctl', keepalived(`global_defs {; disable_local_igmp; }; ${WEIGHTED}`)],
])('reports %s as different, with "%s"', async (directive, remark, run) => {
  expect((await run()).outcomeOf(directive)).toMatch(new RegExp(`^different: .*${remark}`));
});

it.each(['proxy', 'grpc'])('reports %s_allow_upstream as unsafe', async (module) => {
  const { outcomeOf } = await nginx(
    `${module}_pass ${module === 'grpc' ? 'grpc' : 'http'}://10.0.0.1:80; ${module}_allow_upstream $allowed;`,
  )();
  expect(outcomeOf('_allow_upstream')).toMatch(/^unsafe: .*may restrict access/);
});

it.each([
  [
    'a port of a range',
    'listen a | bind :1000-1100 | tcp-request connection reject if { dst_port 1050 } | server s 10.0.0.1:80',
  ],
  [
    'a variable from an earlier request',
    `listen a | mode http | bind :80 | http-request set-var(sess.a) str(x) if { path /a }
      http-request deny if { var(sess.a) -m str x } | server s 10.0.0.1:80`,
  ],
  [
    'a variable from the backend',
    `frontend f | mode http | bind :80 | http-response deny if { var(txn.a) -m str x } | default_backend b
      backend b | mode http | http-request set-var(txn.a) str(x) | server s 10.0.0.1:80`,
  ],
])('closes the routes of a restriction that tests %s', async (_, source) => {
  expect((await importHaproxy(source)).findings.map(({ outcome }) => outcome)).toContain('unsafe');
});
