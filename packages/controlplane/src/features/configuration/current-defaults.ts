/** Writes the defaults that have changed with a feature level into the pools that users send. See docs/versions.md. */
import { documentWithCurrentDefaults } from '@flotilla/shared/schema';
import { FEATURE_LEVEL } from '../../limits.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { rowsOf } from './state/kinds.ts';

/**
 * Returns the level whose defaults a write gets. It is the level that all members support, even if the leader has not
 * raised the cluster to it yet, because a file can arrive right after the last member was upgraded.
 */
export function defaultsLevel(state: ReadonlyState): number {
  const announced = Array.from(state.members.entries(), ([, { featureLevel }]) => featureLevel);
  return Math.max(clusterLevel(state), Math.min(FEATURE_LEVEL, ...announced));
}

/** Converts a user's canonical document to the form for the log. */
export function withDefaults<T>(state: ReadonlyState, document: T): T {
  return documentWithCurrentDefaults(document, defaultsLevel(state), (name) => rowsOf(state, 'pools').get(name));
}
