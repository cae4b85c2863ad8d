/** A Gateway with HTTPS on an IPv4 and an IPv6 address, and an Ingress on IPv6. Clients verify the certificates. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { curl } from '../harness/chart.ts';
import type { PodCluster } from '../harness/cluster.ts';
import { LAN } from '../harness/layout.ts';
import { addressesOf, firstReply, type Fixture, hostOf, repliesOfAllPods } from './fixture.ts';
import { service, sharedCluster, WAIT } from './fixture.ts';
import { POD_HOSTNAME, SINGLE_PORTS } from './single-pod.ts';

const GATEWAY_API = 'gateway.networking.k8s.io/v1';
const ADDRESSES = ['10.99.0.140', 'fd99::140'] as const;
const WILDCARD = '*.pods.test';

/** Puts a certificate from a new CA into a Secret, and returns the file with that CA. */
async function issueCertificate(cluster: PodCluster, name: string): Promise<string> {
  const authority = await TestAuthority.create();
  const { certPem, keyPem } = await authority.issue(WILDCARD);
  const stringData = { 'tls.crt': certPem, 'tls.key': keyPem };
  await cluster.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, type: 'kubernetes.io/tls', stringData });
  const caFile = join(cluster.directory, `${name}-ca.pem`);
  writeFileSync(caFile, authority.certPem);
  return caFile;
}

/** Creates the Gateway, or else replaces its certificate. Returns the file with the CA. */
async function applyGateway(cluster: PodCluster): Promise<string> {
  const caFile = await issueCertificate(cluster, 'gateway');
  const tls = { certificateRefs: [{ name: 'gateway' }] };
  await cluster.apply({
    apiVersion: GATEWAY_API,
    kind: 'Gateway',
    metadata: { name: 'main' },
    spec: {
      gatewayClassName: 'flotilla',
      addresses: ADDRESSES.map((value) => ({ type: 'IPAddress', value })),
      listeners: [{ name: 'https', protocol: 'HTTPS', port: 443, hostname: WILDCARD, tls }],
    },
  });
  expect(await addressesOf(cluster, 'gateway/main', 2)).toEqual(ADDRESSES);
  return caFile;
}

/** Returns a Service, and a route to it for the host NAME.pods.test. */
function routed(kind: 'HTTPRoute' | 'GRPCRoute', name: string, app: string, port: number): object[] {
  const rules = [{ backendRefs: [{ name, port }] }];
  const spec = { parentRefs: [{ name: 'main' }], hostnames: [`${name}.pods.test`], rules };
  return [
    service(name, { type: 'ClusterIP', selector: { app }, ports: [{ port }] }),
    { apiVersion: GATEWAY_API, kind, metadata: { name }, spec },
  ];
}

function tlsPolicy({ podAuthority }: Fixture, name: string, hostname = POD_HOSTNAME): object[] {
  const spec = {
    targetRefs: [{ group: '', kind: 'Service', name }],
    validation: { hostname, caCertificateRefs: [{ group: '', kind: 'ConfigMap', name }] },
  };
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { 'ca.crt': podAuthority.certPem } },
    { apiVersion: GATEWAY_API, kind: 'BackendTLSPolicy', metadata: { name }, spec },
  ];
}

/** Returns the arguments of curl for https://NAME.pods.test at an address. */
function site(name: string, address: string, caFile: string): [origin: string, ...options: string[]] {
  return [`https://${name}.pods.test`, '--resolve', `${name}.pods.test:443:${hostOf(address)}`, '--cacert', caFile];
}

it('serves an HTTPRoute over HTTPS on IPv4 and IPv6, and uses a replaced certificate', async (context) => {
  const { cluster } = await sharedCluster(context);
  await cluster.apply(...routed('HTTPRoute', 'site', 'web', 80));
  for (const [family, address] of ADDRESSES.entries()) {
    const [reply] = await repliesOfAllPods(cluster, ...site('site', address, await applyGateway(cluster)));
    expect(reply?.headers).toMatchObject({
      'x-forwarded-for': LAN[family],
      'x-forwarded-proto': 'https',
      'x-forwarded-port': '443',
    });
  }
  await cluster.kubectl('wait', '--for=condition=Programmed', 'gateway/main');
});

it('encrypts requests to a pod with a BackendTLSPolicy, and refuses a certificate for another name', async (context) => {
  const fixture = await sharedCluster(context);
  const { cluster } = fixture;
  const caFile = await applyGateway(cluster);
  await cluster.apply(
    ...tlsPolicy(fixture, 'verified'),
    ...routed('HTTPRoute', 'verified', 'single', SINGLE_PORTS.https),
    ...tlsPolicy(fixture, 'mistaken', 'other.internal'),
    ...routed('HTTPRoute', 'mistaken', 'single', SINGLE_PORTS.https),
  );
  const reply = await firstReply(cluster, ...site('verified', ADDRESSES[0], caFile));
  expect(reply).toMatchObject({ serverName: POD_HOSTNAME });
  const isRefused = (): Promise<void> =>
    expect(curl(cluster, ...site('mistaken', ADDRESSES[0], caFile))).rejects.toThrow('returned error: 502');
  await waitFor('status 502', () => isRefused().then(() => true), WAIT);
});

it('passes unary and streaming gRPC calls to a pod, in plain text and with a BackendTLSPolicy', async (context) => {
  const fixture = await sharedCluster(context);
  const { cluster } = fixture;
  const caFile = await applyGateway(cluster);
  await cluster.apply(
    ...routed('GRPCRoute', 'grpc', 'single', SINGLE_PORTS.grpc),
    ...tlsPolicy(fixture, 'grpcs'),
    ...routed('GRPCRoute', 'grpcs', 'single', SINGLE_PORTS.grpcs),
  );
  const client = [process.execPath, join(import.meta.dirname, 'grpc-client.ts')];
  for (const [name, address] of Object.entries({ grpc: ADDRESSES[0], grpcs: ADDRESSES[1] })) {
    const call = (): Promise<string> => cluster.run([...client, `${hostOf(address)}:443`, `${name}.pods.test`, caFile]);
    await waitFor(`the route ${name}`, call, WAIT);
    expect(JSON.parse(await call())).toEqual({ unary: 'HELLO', refusal: '9 refused', chat: ['A', 'B', 'C'] });
  }
});

it('serves an Ingress on an IPv6 address from the IPv6 addresses of pods', async (context) => {
  const { cluster } = await sharedCluster(context);
  const caFile = await issueCertificate(cluster, 'six');
  const [apiVersion, host] = ['networking.k8s.io/v1', 'six.pods.test'];
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'six', port: { number: 80 } } } }];
  await cluster.apply(
    service('six', { type: 'ClusterIP', ipFamilies: ['IPv6'] }),
    {
      apiVersion,
      kind: 'IngressClass',
      metadata: { name: 'six', annotations: { 'flotilla.dev/ip-family': 'IPv6' } },
      spec: { controller: 'flotilla.dev/controller' },
    },
    {
      apiVersion,
      kind: 'Ingress',
      metadata: { name: 'six' },
      spec: {
        ingressClassName: 'six',
        tls: [{ hosts: [host], secretName: 'six' }],
        rules: [{ host, http: { paths } }],
      },
    },
  );
  const [address = ''] = await addressesOf(cluster, 'ingress/six');
  for (const { client, headers } of await repliesOfAllPods(cluster, ...site('six', address, caFile))) {
    expect(client).toMatch(/^fd(44|99):/);
    expect(headers['x-forwarded-for']).toBe(LAN[1]);
  }
  const redirect = await curl(cluster, `http://[${address}]/a`, '--header', `host: ${host}`, '--include');
  expect(redirect).toMatch(/^location: https:\/\/six\.pods\.test\/a\r?$/im);
});
