/** Tests the cases in which `explain` cannot predict the backend that the kernel chooses. */
import { expect, it } from 'vitest';
import { testService } from '../testing/service.ts';
import { kernelChoice } from './choice.ts';

it('predicts no backend if the client address alone does not determine one', () => {
  const backend = {
    id: 'b1',
    ip: '10.2.0.1',
    port: 53,
    slot: 0,
    weight: 1,
    priority: 0,
    takesNew: true,
    keepsOpen: true,
  };
  const service = testService({ isBySource: true, backends: [backend] });
  expect(kernelChoice(service, '10.1.0.1')).toBe('b1');
  for (const change of [{ isBySource: false }, { isV6: true }, { backends: [] }])
    expect(kernelChoice({ ...service, ...change }, '10.1.0.1')).toBeNull();
});
