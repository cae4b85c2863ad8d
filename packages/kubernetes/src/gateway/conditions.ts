/** Builds the conditions of statuses. */
import type { Outcome, ResourceKey } from '@flotilla/controlplane/provider';
import type { KubernetesObject } from '../translator.ts';
import type { Condition, Problem } from './types.ts';

const MESSAGE_MAX_CHARS = 32_768;

export interface StatusContext {
  readonly now: string;
  readonly addresses: Outcome['addresses'];
  /** Returns why the cluster has rejected a resource. */
  readonly rejection: (key: ResourceKey) => string | undefined;
}

export type UndatedCondition = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

/** A condition that is true unless there is a problem. */
export function holds(type: string, problem: Problem | null, message = ''): UndatedCondition {
  return problem === null ? { type, status: 'True', reason: type, message } : { type, status: 'False', ...problem };
}

/** A condition keeps its time while its status stays the same, so that an unchanged status is not written again. */
export function conditionsOf(
  findings: readonly UndatedCondition[],
  { metadata }: KubernetesObject,
  previous: readonly Condition[] | undefined,
  now: string,
): Condition[] {
  return findings.map(({ type, status, reason, message }) => ({
    type,
    status,
    reason,
    message: message.length > MESSAGE_MAX_CHARS ? `${message.slice(0, MESSAGE_MAX_CHARS - 1)}…` : message,
    observedGeneration: metadata.generation ?? 0,
    lastTransitionTime: previous?.find((it) => it.type === type && it.status === status)?.lastTransitionTime ?? now,
  }));
}
