/** Tests the advice in the status of virtual addresses. */
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { steeringStatus } from './status.ts';

it('advises to delete an address that was added by hand, and does not call it unserved', () => {
  const log = new TestLog();
  log.join('n1', 'n2');
  log.run({ type: 'config.replace', document: { steering: { addresses: [{ name: 'web', address: '10.0.0.1/24' }] } } });
  const report = { type: 'steerer.report', id: 'n2', session: 'n2', can: [], reasons: [], secretHash: 'aa' } as const;
  log.run(report);
  expect(steeringStatus(log.state).addresses).toMatchObject([{ isUnserved: true }]);
  log.run({ ...report, foreign: ['web'] });
  const [placement] = steeringStatus(log.state).addresses;
  expect(placement?.isUnserved).toBeUndefined();
  expect(placement?.fix).toContain('on n2: sudo ip address del 10.0.0.1/24');
});
