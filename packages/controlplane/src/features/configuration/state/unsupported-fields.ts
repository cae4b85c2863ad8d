/**
 * A configuration that is right, but ahead of the cluster: it uses what members of an older version do not know yet. When it
 * is applied all versions refuse it alike, in the words of the oldest; whoever proposes it is told here what it waits for.
 */
import type { ErrorDetail } from '@flotilla/shared';
import { featureLevel } from '../../../limits.ts';
import { planConfigCommand } from './config-commands.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ConfigCommand, Planned } from './plan-result.ts';
import type { ReadonlyState } from '../../../state/state.ts';

export interface Ahead {
  /** The feature level that it needs. */
  readonly level: number;
  /** Every member speaks it: the leader is about to raise the cluster. So it is at the start of a new cluster. */
  readonly isSoon: boolean;
  readonly message: string;
  /** What waits, with its level, and whatever else is wrong. */
  readonly details: readonly ErrorDetail[];
  /** Nothing else is wrong. */
  readonly isAll: boolean;
}

/** Null where nothing in the command waits for a level. */
export function findAhead(state: ReadonlyState, command: ConfigCommand): Ahead | null {
  const present = clusterLevel(state);
  if (present >= featureLevel) return null;
  const faults = faultsOf(planConfigCommand(state, command));
  // The level at which each fault is gone; those that stay are faults in every version.
  const levels = new Map<string, number>();
  for (let level = featureLevel; level > present && faults.length > 0; level--) {
    const left = new Set(faultsOf(planConfigCommand(state, command, level)).map(keyOf));
    for (const fault of faults) if (!left.has(keyOf(fault))) levels.set(keyOf(fault), level);
  }
  if (levels.size === 0) return null;
  const needed = Math.max(...levels.values());
  const details = faults.map((fault) => {
    const level = levels.get(keyOf(fault));
    return level === undefined
      ? fault
      : { ...fault, message: `needs feature level ${level}; the cluster has ${present}` };
  });
  const behind = [...state.members.entries()].filter(([, row]) => row.featureLevel < needed);
  const names = behind.map(([id, row]) => `${id} (version ${row.version}, level ${row.featureLevel})`).join(', ');
  const why = behind.length === 0 ? 'every member speaks it, the leader is about to raise it' : `behind: ${names}`;
  return {
    level: needed,
    isSoon: behind.length === 0,
    message: `the configuration uses what needs feature level ${needed}, the cluster has ${present}; ${why}`,
    details,
    isAll: levels.size === new Set(faults.map(keyOf)).size,
  };
}

function faultsOf(planned: Planned): readonly ErrorDetail[] {
  return planned.ok ? [] : planned.details;
}

function keyOf({ path, message }: ErrorDetail): string {
  return `${path}: ${message}`;
}
