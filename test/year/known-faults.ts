/** The faults of the product that are known and not yet repaired. They are counted, but do not fail a run. */
import type { Violation } from './rules.ts';

export const KNOWN_FAULTS: Readonly<Record<string, (violation: Violation) => boolean>> = {};
