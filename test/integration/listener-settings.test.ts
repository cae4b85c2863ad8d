/** Sends requests to a Gateway with ListenerSettings, as a CDN or a load balancer in front of it does. */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { backendSpec, poolSpec, routingSnapshot, startApp, startProxyThreads } from '@flotilla/dataplane/testing';
import { gatewayApi } from '@flotilla/kubernetes/testing';
import { routeSpec } from '@flotilla/shared/schema';
import { CERTIFICATE_ONE, freePorts } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { serve } from '../harness/gateway-proxy.ts';

const { gateway, route, to, secret, translate } = gatewayApi;
const HSTS = 'strict-transport-security';
const VIA_CDN = { headers: { 'x-forwarded-proto': 'https', 'x-forwarded-for': '10.7.0.1' } };

type Manifests = Parameters<typeof serve>;
const on = (sectionName: string) => ({ parentRefs: [{ namespace: 'infra', name: 'main', sectionName }] });

function serveBehind(network: string, ...others: Manifests) {
  const https = { port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'site' }] } };
  const parametersRef = { group: 'flotilla.dev', kind: 'ListenerSettings', name: 'cdn' };
  const spec = {
    trustedProxies: [network],
    filters: [{ type: 'headers', response: { set: { [HSTS]: 'max-age=9' } } }],
  };
  return serve(
    gateway([{}, https], { infrastructure: { parametersRef } }),
    { kind: 'ListenerSettings', metadata: { namespace: 'infra', name: 'cdn' }, spec },
    secret('site', CERTIFICATE_ONE),
    route('redirect', [{ filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }] }], on('l0')),
    route('site', [to('a')], on('l1')),
    ...others,
  );
}

test('serves the HTTPS requests of a trusted proxy with HSTS, and redirects its plain ones without', async () => {
  const { request, seen } = await serveBehind('127.0.0.0/8');
  expect(await request('/', VIA_CDN)).toMatchObject({ status: 200, headers: { [HSTS]: 'max-age=9' } });
  expect(seen('a')).toMatchObject([{ headers: { 'x-real-ip': '10.7.0.1', 'x-forwarded-port': '443' } }]);
  const { status, headers } = await request('/', { headers: { 'x-forwarded-scheme': 'https' } });
  expect([status, headers[HSTS]]).toEqual([302, undefined]);
});

test('redirects a request that claims HTTPS unless a trusted proxy sends it', async () => {
  const { outcome } = await serveBehind('10.0.0.0/8');
  expect(await outcome('/', VIA_CDN)).toBe(302);
  expect(await outcome('/', { headers: { ...VIA_CDN.headers, 'x-forwarded-scheme': 'https' } })).toBe(302);
});

test.each(['X-Forwarded-Proto', 'x-forwarded-proto'])(
  'keeps plain requests from HTTPS routes that match %s',
  async (name) => {
    const headers = [{ type: 'RegularExpression', name, value: '.*' }];
    const { outcome } = await serveBehind('127.0.0.0/8', route('any', [to('b', { headers })], on('l1')));
    expect(await outcome('/', { headers: { 'x-forwarded-proto': 'http' } })).toBe(302);
    expect(await outcome('/', VIA_CDN)).toBe('b');
  },
);

test('does not let the filters of a redirect reach a Service without a required client certificate', async () => {
  const [group, metadata] = ['flotilla.dev', { namespace: 'infra', name: 'own' }];
  const redirect = { type: 'RequestRedirect', requestRedirect: { scheme: 'https' } };
  const login = { type: 'ExtensionRef', extensionRef: { group, kind: 'RouteFilter', name: 'own' } };
  const { expectOutcomes, seen } = await serve(
    gateway([{}], { infrastructure: { parametersRef: { group, kind: 'ListenerSettings', name: 'own' } } }),
    { kind: 'ListenerSettings', metadata, spec: { tls: { clientCa: 'own' } } },
    { kind: 'Secret', metadata, data: { 'ca.crt': btoa(CERTIFICATE_ONE.certPem) } },
    { kind: 'RouteFilter', metadata, spec: { filters: [{ type: 'forward-auth', pool: 'a:80', path: '/' }] } },
    route('r', [{ filters: [redirect] }, { matches: [{ path: { value: '/login' } }], filters: [login, redirect] }]),
  );
  await expectOutcomes({ '/': 302, '/login': 403 });
  expect(seen('a')).toEqual([]);
});

test('takes the client from a PROXY header, logs its requests, and limits its headers', async () => {
  const [app, [port = 0]] = [await startApp(), await freePorts(1)];
  const spec = {
    proxyProtocol: { accept: true, trusted: ['127.0.0.0/8'] },
    accessLog: { sampleRatio: 1 },
    maxHeaderBytes: 65_536,
    dropUnderscoreHeaders: false,
  };
  const parametersRef = { group: 'flotilla.dev', kind: 'ListenerSettings', name: 'own' };
  const config = translate(
    gateway([{ port }], { infrastructure: { parametersRef } }),
    { kind: 'ListenerSettings', metadata: { namespace: 'infra', name: 'own' }, spec },
    route('r', [to('a')]),
  ).config();
  // The in-process proxy does not read PROXY headers.
  const proxy = startProxyThreads();
  onTestFinished(() => proxy.close());
  const log = proxy.threads[0]!.collectAccessLog();
  await proxy.apply(
    routingSnapshot({
      listeners: config.listeners.map((it) => ({ ...it, addresses: [], routes: it.routes.map(routeSpec) })),
      pools: config.pools.map(({ name }) => poolSpec(name, { backends: [backendSpec('pod', { port: app.port })] })),
    }),
  );
  const send = (field: string): Promise<string> => {
    const socket = connect(port, '127.0.0.1');
    socket.write('PROXY TCP4 10.7.0.1 127.0.0.1 50000 80\r\n');
    socket.write(`GET / HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n${field}\r\n\r\n`);
    return text(socket);
  };
  expect(await send(`X_Short: 1\r\nConnection: x-long\r\nX-Long: ${'x'.repeat(50_000)}`)).toMatch(/^HTTP\/1.1 200/);
  expect(await send(`X-Long: ${'x'.repeat(66_000)}`)).toMatch(/^HTTP\/1.1 431/);
  expect(app.seen.map(({ headers }) => [headers['x-real-ip'], headers['x_short']])).toEqual([['10.7.0.1', '1']]);
  await expect.poll(() => JSON.stringify(log), { timeout: 10_000 }).toContain('10.7.0.1');
});
