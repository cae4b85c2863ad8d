/** Reads what providers have submitted, and who owns a resource. */
import type { ReadonlyState } from '../../../state/state.ts';
import type { Source } from './commands.ts';
import type { ResourceKey } from './resources.ts';
import type { Rejection, SubmissionRow } from './tables.ts';

export function resourceKey({ kind, name }: ResourceKey): string {
  return `${kind}/${name}`;
}

export function isSameSource(a: Source, b: Source): boolean {
  return a.provider === b.provider && a.node === b.node;
}

/** Returns all resources of a source, including rejected ones. It visits the resources of all sources. */
export function readSubmissions(state: ReadonlyState, source: Source): ResourceKey[] {
  const found: ResourceKey[] = [];
  for (const [, { kind, name, claims }] of state.submissions.entries())
    if (claims.some((claim) => isSameSource(claim, source))) found.push({ kind, name });
  return found;
}

/** Returns the rejected resources of one source, or of all. */
export function readRejections(state: ReadonlyState, source?: Source): Rejection[] {
  const all = [...state.rejections.entries()].flatMap(([, rejections]) => rejections);
  return source === undefined ? all : all.filter((rejection) => isSameSource(rejection, source));
}

/** A node cannot know whether the pool of its endpoints is configured, so the pool that it reports is only a default. */
export function yieldsToConfiguration({ kind, claims }: SubmissionRow): boolean {
  return kind === 'pool' && claims.every(({ node }) => node !== undefined);
}

export function isDefaultPool(state: ReadonlyState, name: string): boolean {
  const row = state.submissions.get(resourceKey({ kind: 'pool', name }));
  return row !== undefined && yieldsToConfiguration(row);
}
