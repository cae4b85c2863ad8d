/** Tests the warnings about configured and provided routes that take protected requests from each other. */
import { expect, it } from 'vitest';
import { hashHex } from '../../state/hash.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { lostProtection } from './lost-protection.ts';

it('warns for as long as a route of one origin opens the requests of the other', () => {
  const log = new TestLog();
  log.join('n1');
  const configure = (route: object) => {
    const listeners = [{ name: 'web', port: 80, protocol: 'http', routes: [route] }];
    const document = { listeners, pools: [{ name: 'app', backends: [] }] };
    expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
    return lostProtection(log.state);
  };
  const provide = (route: object) => {
    const value = { listener: 'web', order: '', route };
    const fingerprint = hashHex(JSON.stringify(value));
    const put = [{ kind: 'route' as const, name: 'shop', object: 'container shop', value, fingerprint }];
    expect(log.run({ type: 'provider.update', provider: 'test', put, remove: [] })).toMatchObject({ ok: true });
    return lostProtection(log.state);
  };
  const shop = { match: { host: 'shop.test' }, pool: 'app' };
  const filters = [{ type: 'deny', when: { pathPrefix: '/admin' } }];
  const lost = 'serves http://shop.test/admin without the deny filter';

  expect(configure({ pool: 'app', filters })).toEqual([]);
  expect(provide(shop)).toEqual([expect.stringContaining(`container shop ${lost}`)]);
  expect(provide({ ...shop, filters })).toEqual([]);
  expect(configure(shop)).toEqual([expect.stringContaining(`routes[0] precedes a provided route, and ${lost}`)]);
  expect(configure({ respond: { status: 404 } })).toEqual([]);
  expect(provide(shop)).toEqual([]);
});
