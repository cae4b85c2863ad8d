/** Replays what cert-manager creates, and checks the statuses that external-dns and Argo CD read. */
import { expect, test } from 'vitest';
import { gatewayApi } from './testing/gateway.ts';
import { ingressManifest as ingress, type Manifest, translateIngressManifests } from './testing/ingress.ts';

const CHALLENGE = '/.well-known/acme-challenge/to-K_en';
const SOLVER = 'cm-acme-http-solver-x7k2p';
const SERVICE: Manifest = {
  kind: 'Service',
  metadata: { name: SOLVER, namespace: 'shop' },
  spec: { ports: [{ port: 80 }] },
};
const PUBLISHED = { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } };

function lastStatus(...manifests: Manifest[]) {
  const translation = translateIngressManifests(manifests);
  const { name } = translation.resources.find(({ kind }) => kind === 'address')!;
  return translation.updates({ addresses: { [name]: '10.0.0.1' }, rejected: [] }, '').at(-1)?.status;
}

test.each<[string, Manifest]>([
  ['whose Service is missing', ingress('web', ['a.test / Prefix later'])],
  ['that only names a host', ingress('web', [], { spec: { rules: [{ host: 'a.test' }] } })],
  ['that will replace an older one', ingress('web', ['old.test'])],
  ['after a refused edit', { ...ingress('web', ['a.test'], { annotations: { satisfy: 'any' } }), status: PUBLISHED }],
])('publishes the address of an Ingress %s', (_, manifest) => {
  expect(lastStatus(ingress('old', ['old.test']), manifest)).toEqual(PUBLISHED);
});

test("publishes no address for another namespace's host", () => {
  const rival = { ...ingress('rival', ['a.test'], { namespace: 'blog' }), status: PUBLISHED };
  expect(lastStatus(ingress('web', ['a.test']), rival)).toEqual({ loadBalancer: {} });
});

test.each<Record<string, string>>([
  { 'force-ssl-redirect': 'true' },
  { 'rewrite-target': '/app' },
  { 'auth-url': 'http://auth/check' },
  { 'ssl-passthrough': 'true' },
])('forwards separate and in-place challenges to the solver for a site with %j', (annotations) => {
  const options = { annotations, spec: { tls: [{ hosts: ['a.test'], secretName: 'pending' }] } };
  for (const rule of [`a.test ${CHALLENGE} Exact ${SOLVER}`, `a.test ${CHALLENGE} Other ${SOLVER}`]) {
    const solver = ingress('solver', [rule], { annotations: { 'whitelist-source-range': '0.0.0.0/0,::/0' } });
    for (const manifests of [
      [ingress('web', ['a.test'], options), solver],
      [ingress('web', [rule, 'a.test'], options)],
    ]) {
      const first = translateIngressManifests([SERVICE, ...manifests]).config.listeners[0]?.routes[0];
      expect(first?.pool).toContain('cm-acme');
      expect(JSON.stringify(first)).not.toMatch(/forward-auth|\/app/);
    }
  }
});

// external-dns needs Accepted and the addresses. Argo CD ignores the conditions of another generation.
test.each([
  ['a', 'True'],
  ['missing', 'False'],
])('keeps a route to the Service %s accepted, and reports its generation', (service, resolved) => {
  const route = gatewayApi.route('shop/web', [gatewayApi.to(service)], { hostnames: ['a.test'] });
  const edited = { ...route, metadata: { ...route.metadata, generation: 7 } };
  const conditions = [
    { type: 'Accepted', status: 'True', observedGeneration: 7 },
    { type: 'ResolvedRefs', status: resolved, observedGeneration: 7 },
  ];
  expect(gatewayApi.translate(gatewayApi.gateway(), edited).statuses()).toMatchObject({
    'Gateway main': { addresses: [{ value: '127.0.0.1' }], conditions: [{ status: 'True' }, { status: 'True' }] },
    'HTTPRoute web': { parents: [{ parentRef: route.spec.parentRefs[0], conditions }] },
  });
});
