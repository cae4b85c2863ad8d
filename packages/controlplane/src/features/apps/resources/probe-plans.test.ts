/** Tests which probes an app may have, who may name their secret, and through which listener they go. */
import { LEVEL_OF } from '@flotilla/shared';
import type { App } from '@flotilla/shared/apps';
import { expect, it } from 'vitest';
import { userFinder } from '../owners/users.ts';
import { Holdings } from '../scope/holdings.ts';
import { scopeErrors } from '../scope/scope-file.ts';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, namesIn, refusalOf } from '../testing/samples.ts';
import { planProbes } from './probe-plans.ts';

const probed = (probe: object, fields: object = {}) => appOf('shop', { probes: [{ path: '/', ...probe }], ...fields });
const planOf = (log: AppLog) => planProbes(log.state, 'shop').probes[0]!;
const store = (log: AppLog, ownership: object) =>
  log.must({ type: 'resource.put', kind: 'secret', name: 'key', value: { value: 'A: b' }, ownership });

it.each([
  ...['//blog.test/', '/\\blog.test', 'http://blog.test/', '/ HTTP/1.0'].map((path) => [
    { path },
    'probes[0].path: must start with a single slash',
  ]),
  [{ host: 'blog.test' }, "probes[0].host: must be one of the app's hosts"],
  [{ headersSecret: 'key' }, 'probes[0].headersSecret: there is no secret "key"'],
] as [object, string][])('refuses the probe %j', (probe, message) => {
  expect(refusalOf(() => new AppLog().apply(probed(probe)))).toContain(message);
});

it('refuses probes during an upgrade, and behind a listener that requires a client certificate', () => {
  expect(refusalOf(() => new AppLog(LEVEL_OF.appProbes - 1).apply(probed({})))).toContain('needs feature level');
  const listener = { tls: { clientCa: 'ca' } };
  expect(refusalOf(() => new AppLog().apply(probed({}, { listener })))).toContain('requires a client certificate');
});

it('lets a team send only a secret that its app owns', () => {
  const scope = { apps: ['shop'], hosts: ['shop.test'], backends: ['127.0.0.1'] };
  const app = { app: 'shop', hosts: [], probes: [{ path: '/', headersSecret: 'key' }] } as App;
  const errors = [{ app: 'shop' }, { app: 'blog' }, { allow: ['shop'] }].map((ownership) => {
    const log = new AppLog();
    store(log, ownership);
    return scopeErrors({ scope, own: new Holdings(log.state, scope) }, app, undefined).length;
  });
  expect(errors).toEqual([0, 1, 1]);
});

it('keeps the secret of a probe in use, and stops sending it once it has changed hands', () => {
  const log = new AppLog();
  store(log, {});
  log.apply(probed({ headersSecret: 'key' }));
  log.applyCluster({});
  expect([namesIn(log, 'secrets'), userFinder(log.state)('secret/key').namingApps]).toEqual([['key'], ['shop']]);
  expect(planOf(log).mayUseSecret).toBe(true);
  log.must({ type: 'owner.set', item: { kind: 'secret', name: 'key' }, ownership: { disallow: ['shop'] } });
  expect(planOf(log).mayUseSecret).toBe(false);
});

it('probes over HTTP until the first certificate is issued, and waits if the host has only HTTPS', async () => {
  const log = new AppLog();
  log.apply(probed({}, { acme: ACME }));
  expect(planOf(log)).toMatchObject({ listener: { protocol: 'http' }, awaitsCertificate: false });
  log.issue(namesIn(log, 'certificates')[0]!, await certificateOf('shop', 'shop.test'));
  expect(planOf(log)).toMatchObject({ listener: { protocol: 'https' }, awaitsCertificate: false });
  const secure = new AppLog();
  secure.apply(probed({}, { acme: ACME, httpPort: null }));
  expect(planOf(secure).awaitsCertificate).toBe(true);
});

it('requests www below a wildcard', () => {
  const log = new AppLog();
  log.apply(probed({}, { hosts: ['*.shop.test'] }));
  expect(planOf(log)).toMatchObject({ host: 'www.shop.test', site: '*.shop.test', routes: [expect.any(String)] });
});
