/** The ports of apps that name none, on a node of which clients reach only some ports. */
import { expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, namesIn, refusalOf, routesOf, warningsOf } from '../testing/samples.ts';

function setUp(...targets: number[]): AppLog {
  const log = new AppLog();
  const listeners = Object.entries({ inner: 8_000, web: 8_080 });
  log.applyCluster({ listeners: listeners.map(([name, port]) => ({ name, port, protocol: 'http', routes: [] })) });
  publish(log, ...targets);
  return log;
}

function publish(log: AppLog, ...targets: number[]): void {
  log.node = { ...log.node, publishedPorts: targets.map((target) => ({ target, published: target + 1 })) };
}

it('puts an app on the published HTTP listener, and keeps it there if another one is published', () => {
  const log = setUp(8_080);
  const applied = log.apply(appOf('shop'));
  expect([applied.apps[0]?.hosts[0]?.url, warningsOf(applied)]).toEqual(['http://shop.test:8081/', '']);
  expect(namesIn(log, 'listeners')).toEqual(['inner', 'web']);
  publish(log, 8_000, 8_080);
  expect(log.apply(appOf('shop')).changed).toBe(false);
});

it('redirects from the published HTTP listener to the published HTTPS port', async () => {
  const log = setUp(8_080, 443);
  log.apply(appOf('shop', { acme: ACME }));
  log.issue('shop-test', await certificateOf('issued', 'shop.test'));
  log.settle();
  expect(routesOf(log, 'web')[0]?.redirect?.port).toBe(444);
});

it('leaves apps on the unpublished ports that they already use', () => {
  const log = setUp();
  const apps = [appOf('shop'), appOf('blog', { acme: ACME })];
  log.apply(apps);
  publish(log, 8_080);
  expect(log.apply(apps).changed).toBe(false);
});

it.each([
  [8_080, { acme: ACME }, { httpsPort: 443 }, 'httpsPort: port 443 of n1 is not published'],
  [9_000, {}, { httpPort: 80 }, 'httpPort: port 80 of n1 is not published'],
])('with only port %i published, refuses an app with %j unless it has %j', (target, fields, named, text) => {
  const log = setUp(target);
  expect(refusalOf(() => log.apply(appOf('shop', fields)))).toContain(text);
  expect(warningsOf(log.apply(appOf('shop', { ...fields, ...named })))).toContain(text);
});
