/** Takes a certificate that no app owns off a listener once the last host to which it was assigned has left it. */
import type { ReadonlyState } from '../../../state-machine/index.ts';
import type { Assignment } from '../../configuration/state/index.ts';
import { assignedOn, isReserved, positionOn } from '../resources/certificate-choice.ts';
import { keyOf } from '../state/rows.ts';
import type { Uses } from './uses.ts';

interface Preview {
  readonly before: ReadonlyState;
  readonly after: ReadonlyState;
  readonly uses: Uses;
}

/** The keys of items that the same change removes, that its apps own, and that they have given up. */
type Keys = Readonly<Record<'gone' | 'owned' | 'candidates', ReadonlySet<string>>>;

/** `deleted` are the certificates that the cluster file has removed, and that had stayed only for those hosts. */
export function dropUnassigned(
  { before, after, uses }: Preview,
  given: readonly Assignment[] | undefined,
  { gone, owned, candidates }: Keys,
) {
  const deleted: string[] = [];
  const hasOwner = (key: string): boolean => owned.has(key) || candidates.has(key) || before.appClaims.has(key);
  const assignments = given?.map((assignment): Assignment => {
    const [old, row] = [before.listeners.get(assignment.listener), after.listeners.get(assignment.listener)];
    if (old === undefined || !row?.tls) return assignment;
    const inUse = new Set(Object.values(row.tls.assigned ?? {}).flat());
    const isDefaultOfSite = (name: string): boolean => uses.ofDefault(name).some((host) => !hasOwner(host));
    const dropped = [...new Set(Object.keys(assignment.hosts).flatMap((host) => assignedOn(old, host)))].filter(
      (name) =>
        isReserved(row, name) && !inUse.has(name) && !hasOwner(keyOf('certificate', name)) && !isDefaultOfSite(name),
    );
    const isLeaving = (name: string): boolean => dropped.includes(name) || gone.has(keyOf('certificate', name));
    // A listener that stays needs a certificate.
    if (!gone.has(keyOf('listener', row.name)) && row.tls.certificates.every(isLeaving)) return assignment;
    const isUsedElsewhere = (name: string): boolean =>
      uses.referrers(keyOf('certificate', name)).length > 0 ||
      Iterator.from(after.listeners.entries()).some(([, other]) => other !== row && positionOn(other, name) !== -1);
    deleted.push(...dropped.filter((name) => row.tls?.reserved?.[name] === 'removed' && !isUsedElsewhere(name)));
    return { ...assignment, dropped };
  });
  return { assignments, deleted };
}
