/** Tests that a rule on a forwarding header is not imported as if Flotilla saw the value that any client sends. */
import { expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText } from './testing.ts';

const MAP = 'map $http_x_forwarded_for $blocked { 10.0.0.1 1; }';

it.each([
  ['', 'if ($http_x_forwarded_proto != https) { return 301 https://a.test; }', true],
  ['', 'set $client $http_x_real_ip; if ($client = 10.0.0.1) { return 403; }', true],
  [MAP, 'if ($blocked) { return 403; }', true],
  [MAP, 'set $copy $blocked; if ($copy) { return 403; }', true],
  [MAP, 'set_real_ip_from 10.0.0.0/8; if ($blocked) { return 403; }', false],
  [MAP, 'proxy_set_header X-Blocked $blocked; proxy_set_header X-Scheme $http_x_forwarded_proto;', false],
])('decides whether nginx with "%s %s" is closed: %s', async (http, server, isClosed) => {
  const text = `${http} server { ${server} location / { proxy_pass http://a; } }`;
  const { draft, directives } = await importText({ 'nginx.conf': text }, { format: 'nginx' });
  expect(draft.listeners[0]!.routes!.some(({ pool }) => pool !== undefined)).toBe(!isClosed);
  expect(directives('unsupported', 'unsafe').length > 0).toBe(isClosed);
});

it.each([
  ['', /^unsafe.*set-src/],
  ['http-request set-src hdr(x-forwarded-for) if { src 10.0.0.0/8 }', /^(?:translated|different)/],
])('reports a deny rule of HAProxy on X-Real-IP after "%s"', async (first, outcome) => {
  const rule = 'http-request deny if { hdr(x-real-ip) 10.0.0.1 }';
  const { outcomeOf } = await importHaproxy(
    `listen a | mode http | bind :80 | ${first} | ${rule} | server a 10.0.0.2:80`,
  );
  expect(outcomeOf(rule)).toMatch(outcome);
});

it("translates a condition on X-Request-ID, because conditions see every client's value", async () => {
  const rule = 'http-request set-header X-Request-ID %[uuid()] unless { req.hdr(X-Request-ID) -m found }';
  const { outcomeOf } = await importHaproxy(`listen a | mode http | bind :80 | ${rule} | server a 10.0.0.2:80`);
  expect(outcomeOf(rule)).toMatch(/^(?:translated|different)/);
});
