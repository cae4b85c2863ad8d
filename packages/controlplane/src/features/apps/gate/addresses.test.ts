/** Tests that the files determine on which of a port's listeners an app is. */
import { expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { appOf, refusalOf } from '../testing/samples.ts';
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

it('moves an app to the listener for all addresses if its file drops the address', () => {
  const log = served([inner, general], appOf('shop', { address: '10.0.0.1' }));
  log.apply(appOf('shop'));
  expect(servedBy(log.state)).toEqual(servedBy(served([inner, general], appOf('shop')).state));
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
