/** Replays what cert-manager creates for an HTTP-01 challenge: an Ingress of its own, or a path in that of the site. */
import { describe, expect, test } from 'vitest';
import {
  classManifest,
  ingressManifest as ingress,
  type Manifest,
  translateIngressManifests as translate,
} from '../testing/ingress.ts';

const SOLVER = 'cm-acme-http-solver-x7k2p';
const SERVICES = ['shop', 'blog'].map(
  (namespace): Manifest => ({
    kind: 'Service',
    metadata: { name: SOLVER, namespace },
    spec: { ports: [{ port: 80 }] },
  }),
);
const TO_SOLVER = { pool: expect.stringContaining(SOLVER) };

function routesOf(...manifests: Manifest[]) {
  const { listeners, pools } = translate([...SERVICES, ...manifests]).config;
  const routes = listeners[0]!.routes.filter(({ match }) => match.host === 'a.x.test');
  return routes.map((route) => ({ ...route, upstream: pools.find(({ name }) => name === route.pool)?.upstream }));
}

describe.each(['Exact', 'Other'])('with the path type %s', (type) => {
  const rule = `a.x.test /.well-known/acme-challenge/a-B_1 ${type} ${SOLVER}`;
  const solver = (namespace = 'shop') =>
    ingress(SOLVER, [rule], { namespace, annotations: { 'whitelist-source-range': '0.0.0.0/0,::/0' } });

  test.each<Record<string, string>>([
    {},
    { 'backend-protocol': 'GRPCS' },
    { 'permanent-redirect': 'https://y.test' },
    { 'upstream-vhost': 'inner.test', 'rewrite-target': '/app' },
    { 'ssl-passthrough': 'true' },
  ])('sends the challenge of a site with %j to the solver unchanged', (annotations) => {
    const options = { annotations, spec: { tls: [{ hosts: ['a.x.test'], secretName: 'pending' }] } };
    for (const manifests of [
      [ingress('app', ['a.x.test'], options), solver()],
      [ingress('app', [rule, 'a.x.test'], options)],
    ]) {
      const [first] = routesOf(...manifests);
      expect(first).toMatchObject({ ...TO_SOLVER, upstream: { tls: null } });
      expect(first?.rewrite).toEqual({ host: null, pathPrefix: null });
    }
  });

  test.each(['*.x.test', '-'])('keeps serving a name through the rule for %s during its challenge', (host) => {
    for (const manifests of [[ingress('app', [host]), solver()], [ingress('app', [host, rule])]])
      expect(routesOf(...manifests)).toMatchObject([TO_SOLVER, { pool: expect.stringContaining('shop-a') }]);
  });

  test('serves the challenge of another namespace only if the class assigns the host to both', () => {
    const manifests = [ingress('app', ['a.x.test']), solver('blog')];
    expect(routesOf(...manifests)).toMatchObject([{ pool: expect.stringContaining('shop-a') }]);
    const sharing = classManifest({ 'flotilla.dev/host-owners': 'a.x.test=shop, a.x.test=blog' });
    expect(routesOf(sharing, ...manifests)[0]).toMatchObject(TO_SOLVER);
  });
});
