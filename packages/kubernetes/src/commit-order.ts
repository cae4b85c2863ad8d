/**
 * Orders the resources of a change. The reconciler may split a change into several commands, each of which takes effect
 * by itself. It keeps the order within each kind, and commits removals last.
 */
import type { Resource } from '@flotilla/controlplane/provider';

/**
 * Sorts resources for adding; they are removed in reverse. A route then never exists without those that take precedence,
 * which may restrict access, and an arbitrary address is not allocated before another object has requested that one.
 */
export function inCommitOrder(resources: Iterable<Resource>): Resource[] {
  return Array.from(resources, (resource) => ({ resource, rank: rankOf(resource) }))
    .sort((a, b) => Number(a.rank > b.rank) - Number(a.rank < b.rank))
    .map(({ resource }) => resource);
}

function rankOf({ kind, name, value }: Resource): string {
  // A listener orders routes with an equal `order` by their names.
  if (kind === 'route') return `${value.order}\0${name}`;
  if (kind !== 'address' || value.required !== undefined) return '';
  return value.preferred === undefined ? '2' : '1';
}
