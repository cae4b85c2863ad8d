/** Tests that the files determine on which of a port's listeners an app is. */
import { expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, refusalOf } from '../testing/samples.ts';
import { servedBy } from '../testing/served.ts';

const general = { name: 'web', port: 80, protocol: 'http' };
const on = (name: string, address: string) => ({ ...general, name, addresses: [address] });
const inner = on('inner', '10.0.0.1');

function served(listeners: readonly object[], app: object): AppLog {
  const log = new AppLog();
  log.applyCluster({ listeners });
  log.apply(app);
  return log;
}

it.for([general, on('outer', '10.0.0.2')])('refuses listener $name until the app names its address', (added) => {
  const log = served([inner], appOf('shop'));
  const listeners = [inner, added];
  expect(refusalOf(() => log.applyCluster({ listeners }, '*'))).toContain('add the line address: "10.0.0.1"');
  const pinned = appOf('shop', { address: '10.0.0.1' });
  log.apply(pinned);
  log.applyCluster({ listeners });
  expect(servedBy(log.state)).toEqual(servedBy(served(listeners, pinned).state));
});

it('moves an app to the listener for all addresses only if its file says so, and never in a rollback', () => {
  const log = served([inner], appOf('shop'));
  log.apply(appOf('shop', { address: '10.0.0.1' }));
  log.applyCluster({ listeners: [inner, general] });
  for (const write of [() => log.apply(appOf('shop')), () => log.rollBack('shop')])
    expect(refusalOf(write)).toMatch(/add the line address: "10.0.0.1".*address: "\*"/);
  log.apply(appOf('shop', { address: '*' }));
  expect(servedBy(log.state)).toEqual(servedBy(served([inner, general], appOf('shop')).state));
  expect(refusalOf(() => log.apply(appOf('shop')))).toBe('accepted');
});

const address = '10.0.0.1';
const ownListener = { httpPort: 81, listener: { allow: ['10.0.0.0/8'] } };
it.for([
  ['another port', {}, { httpPort: 81 }],
  ['a port without a listener for its address', { address }, { address, httpPort: 81 }],
  ['HTTPS', {}, { acme: ACME }],
  ['an address that only the file had', { address: '10.0.0.2' }, { address: '10.0.0.3' }],
  ['a listener of its own', { ...ownListener, address }, ownListener],
] as const)('needs "*" to reach all addresses through %s', ([, before, after]) => {
  const log = served('address' in before ? [inner, on('outer', '10.0.0.2')] : [inner], appOf('shop', before));
  expect(refusalOf(() => log.apply(appOf('shop', after)))).toContain('would be on all addresses');
  expect(refusalOf(() => log.apply(appOf('shop', { ...after, address: '*' })))).toBe('accepted');
});

it('does not count the redirect to HTTPS as serving a host', async () => {
  const certificates = [await certificateOf('own', 'shop.test')];
  const log = served([], appOf('shop', { certificates, address, listener: { allow: ['10.0.0.0/8'] } }));
  expect(refusalOf(() => log.apply(appOf('shop', { certificates })))).toContain('would be on all addresses');
});

it('leaves a site that was taken over on its listener, and accepts further cluster files', () => {
  const log = new AppLog();
  const routes = [{ match: { host: 'shop.test' }, respond: { status: 200 } }];
  log.applyCluster({ listeners: [{ ...inner, routes }, general] });
  log.apply(appOf('shop'), { takeOver: true });
  log.applyCluster({ listeners: [inner, { ...general, deny: ['10.9.0.0/16'] }] });
  expect(log.state.listeners.get('inner')?.routes).toMatchObject([{ pool: 'shop' }]);
});

it('refuses a listener for one address beside the one that an app has opened, until the file lists both', () => {
  const log = served([], appOf('shop'));
  const opened = { ...general, name: 'http' };
  expect(refusalOf(() => log.applyCluster({ listeners: [inner] }, '*'))).toContain(`add ${JSON.stringify(opened)}`);
  log.applyCluster({ listeners: [inner, opened] }, '*');
  expect(servedBy(log.state)).toEqual(servedBy(served([inner, opened], appOf('shop')).state));
});
