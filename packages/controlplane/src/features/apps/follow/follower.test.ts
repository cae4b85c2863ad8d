/** The leader brings apps up to date with issued certificates and with the offers of the cluster. */
import { TestAuthority } from '@flotilla/raft/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, namesIn, refusalOf, routesOf } from '../testing/samples.ts';
import { servedBy } from '../testing/served.ts';

const [bought, corp] = await Promise.all([certificateOf('bought', '*.example.com'), certificateOf('corp', '*.test')]);
const ofOtherCa = await (await TestAuthority.create('Another CA')).issue('*.example.com');
const shop = (fields = {}) => appOf('shop', { hosts: ['shop.example.com'], ...fields });
const ORDER = `shop.example.com from ${ACME.directory}`;
const SETTINGS = { settings: { acme: ACME } };
const offering = (certificate: { readonly name: string }, tls = {}, fields = {}) => ({
  ...SETTINGS,
  certificates: [certificate],
  listeners: [
    { name: 'https', port: 443, protocol: 'https', tls: { certificates: [certificate.name], ...tls }, ...fields },
  ],
});

let log: AppLog;
beforeEach(() => {
  log = new AppLog();
  log.applyCluster(SETTINGS);
});

const presented = () => servedBy(log.state).listeners['https']?.tls?.presented;
const redirects = () => routesOf(log).every(({ redirect }) => redirect?.scheme === 'https');

function issue(): void {
  log.issue('shop-example-com', bought);
  log.settle();
}

describe('the redirect', () => {
  it('is added once the certificate is issued, with the edits and maintenance kept, and makes no version', () => {
    const { revision } = log.apply(shop({ pools: [{ name: 'shop-next', backends: ['127.0.0.1:2'] }] }));
    for (const listener of ['http', 'https'])
      log.must({ type: 'resource.patch', kind: 'route', listener, name: 'shop', patch: { pool: 'shop-next' } });
    log.setMaintenance('shop', {});
    expect([log.settle(), redirects()]).toEqual([0, false]);
    issue();
    expect([redirects(), routesOf(log, 'https')[0]?.pool]).toEqual([true, 'shop-next']);
    expect(log.describe('shop')).toMatchObject({ revision, versions: [{ revision }], isInMaintenance: true });
  });

  it('returns after a rollback of the cluster to the time before it', () => {
    const { revision } = log.apply(shop());
    issue();
    log.must({ type: 'config.rollback', revision });
    log.settle();
    expect([redirects(), log.describe('shop').edits]).toEqual([true, []]);
  });

  it.for(['shop', 'shop-next'])('stays in a rollback of the app to a version from before it, with pool %s', (pool) => {
    const file = shop({ pools: [{ name: 'shop-next', backends: ['127.0.0.1:2'] }] });
    log.apply(file);
    for (const listener of ['http', 'https'])
      log.must({ type: 'resource.patch', kind: 'route', listener, name: 'shop', patch: { pool } });
    issue();
    log.apply({ ...file, algorithm: 'random' }, { edits: 'merge' });
    log.rollBack('shop');
    expect([redirects(), routesOf(log, 'https')[0]?.pool]).toEqual([true, pool]);
    expect(log.describe('shop').edits).toHaveLength(pool === 'shop' ? 0 : 1);
  });

  it('is there from the start if only the HTTP listener has a rule, which HTTPS would seem to bypass', () => {
    const filters = [{ type: 'deny', when: { methods: ['TRACE'] } }];
    log.applyCluster({ ...SETTINGS, listeners: [{ name: 'http', port: 80, protocol: 'http', filters }] });
    log.apply(shop());
    expect(redirects()).toBe(true);
  });

  it('is there from the start if a rule protects the host', () => {
    log.apply(shop({ filters: [{ type: 'deny', when: { pathPrefix: '/admin' } }] }));
    expect(redirects()).toBe(true);
    log.applyCluster(offering(corp, {}, { allow: ['10.0.0.0/8'] }));
    log.apply(appOf('wiki', { hosts: ['wiki.example.com'], backends: ['127.0.0.1:2'] }));
    expect(redirects()).toBe(true);
  });
});

describe('a certificate of the cluster', () => {
  it('serves only the apps that name it, unless the cluster file lists it on the listener', () => {
    log.applyCluster({ ...SETTINGS, certificates: [bought] });
    log.apply(appOf('intranet', { hosts: ['intranet.example.com'], certificate: 'bought' }));
    log.apply(shop());
    expect(presented()).toEqual({ 'intranet.example.com': 'bought', 'shop.example.com': '' });
    issue();
    expect(
      refusalOf(() =>
        log.applyCluster(offering({ ...bought, certPem: ofOtherCa.cert, keyPem: ofOtherCa.key } as typeof bought)),
      ),
    ).toMatch(
      /app intranet: .* gets a certificate from another CA[^]*app shop: shop.example.com gets certificate bought from another CA/,
    );
    expect(log.applyCluster(offering(bought)).affectedApps).toMatchObject([{ name: 'shop', needsDecision: false }]);
    log.settle();
    expect([presented()?.['shop.example.com'], namesIn(log, 'certificates')]).toEqual(['bought', ['bought']]);
  });

  it('stays after it is removed from the cluster file, until its successor is issued', () => {
    log.applyCluster(offering(bought));
    log.apply(shop());
    expect(refusalOf(() => log.applyCluster(SETTINGS))).toContain('gets certificate shop-example-com from another CA');
    log.applyCluster(SETTINGS, 'shop');
    log.settle();
    expect([presented(), redirects()]).toEqual([{ 'shop.example.com': 'bought' }, true]);
    issue();
    expect([presented(), namesIn(log, 'certificates')]).toEqual([{ 'shop.example.com': ORDER }, ['shop-example-com']]);
  });

  it('is taken from a private name only with a decision', () => {
    log.applyCluster(offering(corp));
    log.apply([appOf('wiki'), appOf('blog', { certificates: [{ ...corp, name: 'own' }] })]);
    expect(refusalOf(() => log.applyCluster(SETTINGS))).toContain('wiki.test loses HTTPS');
    log.applyCluster(SETTINGS, 'wiki');
    log.settle();
    expect(presented()).toEqual({ 'blog.test': 'own' });
    expect(refusalOf(() => log.apply(appOf('blog')))).toContain('blog.test loses HTTPS');
    log.apply(appOf('blog', { plainHttp: true }));
  });
});

it('needs a decision to return a shared listener to its defaults if apps lose its address or client certificates', () => {
  log.applyCluster(offering(bought, { clientCa: 'bought' }, { addresses: ['10.0.0.1'] }));
  log.apply(shop({ certificate: 'bought' }));
  expect(refusalOf(() => log.applyCluster(SETTINGS))).toMatch(
    /requires a client certificate[^]*limited to the addresses/,
  );
});
