/**
 * Finds breaking changes between a recorded interface and the current one. Additions are compatible. Removals, narrower
 * constraints, new required fields and changed defaults are not.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Fact, Facts } from './facts.ts';

/** Whether Flotilla accepts the data or produces it. The compatibility rules differ between the two. */
export type Direction = 'input' | 'output';

/** Returns one line for each breaking change, starting with the name of the affected item. */
export function breakingChanges(recorded: Facts, current: Facts, direction: Direction): string[] {
  const found = Object.entries(recorded).flatMap(([name, before]) => {
    const now = current[name];
    if (now === undefined) return direction === 'output' && isUnobserved(name, current) ? [] : [`${name}: was removed`];
    const changes = direction === 'input' ? inputChanges(before, now) : outputChanges(before, now);
    return changes.map((change) => `${name}: ${change}`);
  });
  return direction === 'input' ? [...found, ...newlyRequired(recorded, current)] : found;
}

/** Returns whether a field could not be observed in this run, because its parent was an empty array or null. */
function isUnobserved(name: string, current: Facts): boolean {
  const parent = name.replace(/(\[\]|\.\w+)$/, '');
  if (parent === name) return false;
  const { types = [] } = current[parent] ?? {};
  if (current[parent] === undefined) return isUnobserved(parent, current);
  return name.endsWith('[]') ? types.includes('array') : !types.includes('object') && types.includes('null');
}

function inputChanges(before: Fact, now: Fact): string[] {
  const changes: string[] = [];
  const accepts = (type: string): boolean =>
    now.types === undefined || now.types.includes(type) || (type === 'integer' && now.types.includes('number'));
  for (const type of before.types ?? []) if (!accepts(type)) changes.push(`no longer accepts ${type}`);
  const values = before.values ?? [];
  if (now.values !== undefined) {
    if (values.length === 0) changes.push(`now accepts only ${JSON.stringify(now.values)}`);
    for (const value of values)
      if (!now.values.includes(value)) changes.push(`no longer accepts ${JSON.stringify(value)}`);
  }
  for (const bound of ['minimum', 'minLength', 'minItems'] as const)
    if ((now[bound] ?? -Infinity) > (before[bound] ?? -Infinity))
      changes.push(`${bound} ${before[bound] ?? 'none'} → ${now[bound]}`);
  for (const bound of ['maximum', 'maxLength', 'maxItems'] as const)
    if ((now[bound] ?? Infinity) < (before[bound] ?? Infinity))
      changes.push(`${bound} ${before[bound] ?? 'none'} → ${now[bound]}`);
  if (now.pattern !== undefined && now.pattern !== before.pattern)
    changes.push(`pattern ${before.pattern ?? 'none'} → ${now.pattern}`);
  if (now.required === true && before.required !== true) changes.push('is now required');
  if (before.default !== undefined && !isDeepStrictEqual(before.default, now.default))
    changes.push(`default ${JSON.stringify(before.default)} → ${JSON.stringify(now.default)}`);
  return changes;
}

/** Lists the breaking changes to an output. A field that was only ever recorded as null may have any type. */
function outputChanges(before: Fact, now: Fact): string[] {
  const known = (before.types ?? []).filter((type) => type !== 'null');
  const others = (now.types ?? []).filter((type) => type !== 'null' && known.length > 0 && !known.includes(type));
  const labels = (before.labels ?? []).filter((label) => now.labels?.includes(label) === false);
  const fixed = isDeepStrictEqual(before.values, now.values)
    ? []
    : [`${JSON.stringify(before.values)} → ${JSON.stringify(now.values)}`];
  return [
    ...others.map((type) => `was ${known.join(' or ')}, is ${type}`),
    ...labels.map((label) => `label ${label} was removed`),
    ...fixed,
  ];
}

/** Finds new required fields in existing objects, which break clients that do not send them. */
function newlyRequired(recorded: Facts, current: Facts): string[] {
  return Object.entries(current).flatMap(([name, fact]) => {
    if (fact.required !== true || recorded[name] !== undefined) return [];
    const parent = recorded[name.replace(/(\.[^.[\] ]+|\[\]| [^.[\] ]+)$/, '')];
    const isOther = parent === undefined || (parent.types !== undefined && !parent.types.includes('object'));
    return isOther ? [] : [`${name}: is new and required`];
  });
}
