/**
 * Keeps commands out of the log while the cluster's feature level is below the floor, so that no proposer has to know
 * the rules of such a level. `node/gate` raises the level.
 */
import { FLOOR, FlotillaError } from '@flotilla/shared';
import { clusterLevel, type Command, type ReadonlyState } from '../state-machine/index.ts';

/** The commands that are needed to reach the floor. */
const ALLOWED_BELOW_FLOOR: ReadonlySet<Command['type']> = new Set([
  'features.raise',
  'member.announce',
  'member.liveness',
  'member.remove',
  'member.return',
  'tick',
] as const);

export const BELOW_FLOOR_TEXT = 'the cluster is waiting for a majority of its members to start with this version';

export const isBelowFloor = (state: ReadonlyState): boolean => clusterLevel(state) < FLOOR.level;

export const mustWaitForFloor = (state: ReadonlyState, type: Command['type']): boolean =>
  isBelowFloor(state) && !ALLOWED_BELOW_FLOOR.has(type);

export function belowFloorError(): FlotillaError {
  return new FlotillaError('NO_QUORUM', `${BELOW_FLOOR_TEXT}; nothing was changed`, {
    hint: 'Start the other members with this version, then try again.',
  });
}
