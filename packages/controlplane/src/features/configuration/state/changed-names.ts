/** Formats a short summary of added, changed and removed names. */
const NAMED_MAX_COUNT = 3;

export type Verb = 'added' | 'changed' | 'removed';

export function changedNames(noun: string, names: Readonly<Partial<Record<Verb, readonly string[]>>>): string {
  return (['added', 'changed', 'removed'] as const)
    .map((verb) => [verb, names[verb] ?? []] as const)
    .filter(([, group]) => group.length > 0)
    .map(([verb, group]) => `${noun}${group.length === 1 ? '' : 's'} ${list(group)} ${verb}`)
    .join(', ');
}

function list(names: readonly string[]): string {
  if (names.length <= NAMED_MAX_COUNT) return names.join(' ');
  return `${names.slice(0, NAMED_MAX_COUNT).join(' ')} and ${names.length - NAMED_MAX_COUNT} more`;
}
