/** Tests which supervisors can load this version's threads in an upgrade in place. */
import { FEATURE_LEVEL, FLOOR } from '@flotilla/shared';
import { expect, it } from 'vitest';
import type { ControlThreadData } from './control-thread-data.ts';
import { oldSupervisorError } from './supervisor-age.ts';

const check = (supervisorLevel: number | undefined, settings: object): string | null =>
  oldSupervisorError({ supervisorLevel, settings: { nodeId: 'n2', ...settings } } as ControlThreadData);

it('accepts a supervisor from the floor on, and one without a level that has the settings of 0.8.0 and 0.9.0', () => {
  for (const level of [undefined, FLOOR.level, FEATURE_LEVEL]) expect(check(level, { acmeDnsHook: null })).toBeNull();
});

it('refuses an older supervisor, and says how to return the node to service', () => {
  const advice = /too old .* systemctl restart flotilla.* flotilla undrain n2$/;
  expect(check(undefined, {})).toMatch(advice);
  expect(check(FLOOR.level - 1, { acmeDnsHook: null })).toMatch(advice);
});
