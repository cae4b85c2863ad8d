/** The time limit of a test that takes one cluster through many steps. */
import { rounds } from '@flotilla/shared/testing';

export const SCENARIO_TIMEOUT_MS = rounds(600_000, 1_800_000);
