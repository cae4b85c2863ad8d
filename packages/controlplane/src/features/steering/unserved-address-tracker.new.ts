/** Tests when the unserved addresses are computed again. */
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { UnservedAddresses } from './unserved-address-tracker.ts';

it('checks a newly allocated address at once, so that it is not held before it has a listener', () => {
  const log = new TestLog();
  log.join('n1');
  const addressRanges = [{ name: 'lan', first: '10.0.0.100/32', last: '10.0.0.102' }];
  const listeners = [{ name: 'own', port: 80, routes: [{ redirect: { scheme: 'https' } }] }];
  expect(log.run({ type: 'config.replace', document: { listeners, steering: { addressRanges } } }).ok).toBe(true);
  const tracker = new UnservedAddresses();
  const node = { listen: { bindAddress: '127.0.0.1' }, log: { warn: () => undefined } };
  tracker.update(log.state, node);

  const put = [
    { kind: 'address', name: 'web', object: 'Gateway', fingerprint: 'a', value: { family: 'ipv4' } },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  tracker.update(log.state, node);
  expect(tracker.amend({ addresses: [], faults: [] }).faults).toEqual([expect.stringContaining('web is not held')]);
});
