/** The assertion that the tests of the kernel engine share. */
import { expect } from 'vitest';
import type { StreamReport } from '../harness/stream-agent.ts';

/** Asserts that `count` connections were opened and that none of them broke. One that stays silent for 10 s counts as broken. */
export function expectUnbroken({ opened, broken }: Pick<StreamReport, 'opened' | 'broken'>, count: number): void {
  expect({ opened, broken }).toEqual({ opened: count, broken: {} });
}
