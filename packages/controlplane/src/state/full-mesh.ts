/** Decides whether a cluster is small enough for every member to keep track of every other. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from './feature-level.ts';
import type { ReadonlyState } from './state.ts';

export const FULL_MESH_MAX_COUNT = 5;

/** Whether all members talk directly to each other: in a small cluster, and in any cluster below `LEVEL_OF.voters`. */
export function isFullMesh(state: ReadonlyState, memberCount = state.members.size): boolean {
  return memberCount <= FULL_MESH_MAX_COUNT || clusterLevel(state) < LEVEL_OF.voters;
}
