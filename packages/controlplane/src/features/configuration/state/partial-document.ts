/**
 * Validates partial documents, in which a listener, pool or certificate may be given by name to mean "unchanged". This
 * keeps the command small when little of a large configuration changes.
 */
import { type Config, eachList, type ErrorDetail, KIND_OF, LIST_NAMES, type ListName } from '@flotilla/shared';
import { validateConfig, type ValidatedConfig, validateRelations } from '@flotilla/shared/schema';
import { KINDS } from './kinds.ts';
import { readItem } from './reads.ts';
import type { ReadonlyState } from '../../../state/state.ts';

export type Unchanged = Readonly<Record<ListName, ReadonlySet<string>>>;

export function validatePartial(
  state: ReadonlyState,
  document: unknown,
  level: number,
): ValidatedConfig & { readonly unchanged: Unchanged } {
  const given = { ...(document as Readonly<Record<string, unknown>> | null) };
  const unchanged = eachList<Record<ListName, Set<string>>>(() => new Set());
  const errors: ErrorDetail[] = [];
  const resolve = (list: ListName, item: unknown, at: number): object[] => {
    if (typeof item === 'string') {
      const stored = readItem(state, list, item);
      unchanged[list].add(item);
      if (stored === undefined)
        errors.push({ path: list, message: `${KIND_OF[list]} "${item}" was deleted meanwhile` });
      return stored === undefined ? [] : [stored];
    }
    const validated = KINDS[list].validate(item, level, state);
    if (validated.ok) return [validated.value];
    errors.push(...validated.errors.slice(0, 1).map((error) => ({ ...error, path: `${list}[${at}].${error.path}` })));
    return [];
  };
  const lists = eachList<Pick<Config, ListName>>((list) => {
    const items = given[list];
    return Array.isArray(items) ? (items.flatMap((item: unknown, at) => resolve(list, item, at)) as never) : [];
  });
  for (const list of LIST_NAMES) delete given[list];
  // DNS records refer to pools, so references are checked later, on the merged document.
  const rest = validateConfig(given, undefined, level, { checksRelations: false });
  if (!rest.ok) return { ...rest, unchanged };
  if (errors.length > 0) return { ok: false, errors, unchanged };
  return { ...validateRelations({ ...rest.config, ...lists }, level), unchanged };
}
