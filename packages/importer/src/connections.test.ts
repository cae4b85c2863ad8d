/** Tests the import of sockets, TLS and tracked checks. The expectations follow runs of the original programs. */
import { expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText } from './testing.ts';

const nginx = (text: string) => importText({ 'nginx.conf': text }, { format: 'nginx' });
const instance = (id: number, rest = ''): string =>
  `vrrp_instance v${id} {\nvirtual_ipaddress { 10.0.0.${id} }\n${rest}\n}\n`;

it.each([
  ['server b 10.0.0.2:443 sni str(b)', 'bind :80 | default-server ssl verify none | server a 10.0.0.1:443 sni str(a)'],
  ['tcp-request content reject if { dst_port 22 }', 'bind :80 accept-proxy | server a 10.0.0.1:80'],
  ['bind :443 ssl crt a.pem strict-sni', 'server a 10.0.0.1:80'],
  ['http-request deny unless { method GET post }', 'mode http | bind :80 | server a 10.0.0.1:80'],
  ['http-request deny unless { method purge }', 'mode http | bind :80 | server a 10.0.0.1:80'],
  ['http-request deny unless { method -i post }', 'mode http | bind :80 | server a 10.0.0.1:80'],
  [
    'tcp-check expect string role:slave',
    String.raw`bind :80 | server a 10.0.0.1:80 check | option tcp-check | tcp-check send AUTH\ a\r\n | tcp-check send info\r\n`,
  ],
  ['dispatch 10.0.0.2:80', 'bind :80 | server a 10.0.0.1:80'],
  ['server a 10.0.0.1', 'bind :80 accept-proxy'],
])('reports `%s` after `%s` as unsafe', async (line, earlier) => {
  expect((await importHaproxy(`listen f | ${earlier} | ${line}`)).directives('unsafe')).toEqual([line]);
});

it('closes the overlaps of a rewrite with all later ones in one filter', async () => {
  const rules = ['a', 'b', 'c'].map((it) => `http-request replace-path /${it}/?(.*) /\\1 if { path_beg /${it} }`);
  const { document } = await importHaproxy(`listen f | bind :80 | server a 10.0.0.1:80 | ${rules.join(' | ')}`);
  expect(document.listeners?.[0]?.filters?.map(({ when }) => when?.pathRegex)).toEqual(['(?:/a/?b)|/a/?c', '/b/?c']);
});

it('adds up the lines of ssl-default-bind-options', async () => {
  const global = 'global | ssl-default-bind-options force-tlsv13 | ssl-default-bind-options no-tls-tickets';
  const { document } = await importHaproxy(`${global} | listen f | bind :443 ssl crt a.pem | server a 10.0.0.1:80`);
  expect(document.listeners?.[0]?.tls?.minVersion).toBe('1.3');
});

it('lets ssl-min-ver override an earlier force-tlsv13', async () => {
  const bind = 'bind :443 ssl crt a.pem force-tlsv13 ssl-min-ver TLSv1.2';
  expect((await importHaproxy(`listen f | ${bind} | server a 10.0.0.1:80`)).yaml).not.toContain('minVersion');
});

it('adds up the lines of ssl_protocols', async () => {
  const protocols = 'ssl_protocols TLSv1.2; ssl_protocols TLSv1.3;';
  const { yaml } = await nginx(`server { listen 443 ssl; ssl_certificate a.pem; ${protocols} return 204; }`);
  expect(yaml).not.toContain('minVersion');
});

const FAMILIES =
  'server { listen 80; server_name a; return 403; } server { listen [::]:80; server_name a; return 204; }';

it('keeps the servers of IPv4 and IPv6 apart', async () => {
  const routes = (await nginx(FAMILIES)).document.listeners?.[0]?.routes ?? [];
  expect(routes.map(({ match, respond }) => [match?.host, match?.not?.[0]?.clientIp, respond?.status])).toEqual([
    ['a', ['::/0'], 403],
    ['a', ['0.0.0.0/0'], 204],
    [undefined, ['0.0.0.0/0'], 204],
    [undefined, undefined, 403],
  ]);
});

it('leaves out the IPv6 socket if it has other servers and clients come through a proxy', async () => {
  const { directives } = await nginx(`http { set_real_ip_from 10.0.0.1; ${FAMILIES} }`);
  expect(directives('unsupported')).toContain('listen [::]:80');
});

it('applies ipv6only=off to all servers of a socket', async () => {
  const { document } = await nginx(
    'server { listen [::]:80; return 403; } server { listen [::]:80 ipv6only=off; server_name b; return 204; }',
  );
  expect(document.listeners?.[0]?.routes?.at(-1)?.respond?.status).toBe(403);
});

it('does not require a PROXY header of IPv4 clients if only the IPv6 socket does', async () => {
  const { yaml, directives } = await nginx('server { listen 80; listen [::]:80 proxy_protocol; return 204; }');
  expect(yaml).not.toContain('proxyProtocol');
  expect(directives('unsupported')).toEqual(['listen [::]:80 proxy_protocol']);
});

it('closes a stream server that overrides its map', async () => {
  const server = 'server { listen 443; ssl_preread on; set $u b:443; proxy_pass $u; }';
  const { directives } = await nginx(`stream { map $ssl_preread_server_name $u { default a:443; } ${server} }`);
  expect(directives('unsafe')).toEqual(['set $u b:443']);
});

it.each(['/check.sh', '/bin/sh -e /check.sh', '/usr/bin/timeout 2 /bin/sh /check.sh'])(
  'leaves out the addresses of a sync group if one instance checks a database with `%s`',
  async (command) => {
    const blocks = `vrrp_script c {\nscript "${command}"\n}\nvrrp_sync_group g {\ngroup { v1 v2 }\n}\n`;
    const text = blocks + instance(1, 'track_script { c }') + instance(2) + instance(3);
    const { document } = await importText({ 'keepalived.conf': text, 'check.sh': 'mysql -e "select @@read_only"' });
    expect(document.steering?.addresses?.map(({ name }) => name)).toEqual(['v3']);
  },
);
