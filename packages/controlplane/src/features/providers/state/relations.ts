/** Validates a provided resource with the rules of the configuration, in a document that has only what it refers to. */
import { type Config, KIND_OF, type ListName, type PoolConfig } from '@flotilla/shared';
import { validatePool, validateRelations } from '@flotilla/shared/schema';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ListRows } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { EMPTY_DOCUMENT, readServedItem, type Reference, withoutReferences } from '../../configuration/state/index.ts';
import { rejected } from './reviewer.ts';

export const ANY_POOL = (validatePool({ name: 'pool' }) as { readonly value: PoolConfig }).value;
const POSITION = /^\w+\[0\](\.routes\[0\])?\.?/;

export type References = readonly Pick<Reference, 'list' | 'name' | 'isOptional'>[];

const required = (references: References, list: Reference['list']): string[] =>
  references.flatMap((item) => (item.list === list && !item.isOptional ? item.name : []));

export const needsOf = (references: References): string[] =>
  (['certificates', 'pools', 'secrets'] as const).flatMap((list) =>
    required(references, list).map((name) => `${KIND_OF[list]}/${name}`),
  );

/** Returns null if the items of `part` are valid. The referenced items are valid already, so stand-ins replace them. */
export function relationError(
  state: ReadonlyState,
  part: Partial<Config>,
  references: References,
): { readonly reason: string } | null {
  const present = (list: Reference['list']): string[] =>
    [...new Set(required(references, list))].filter((name) => state[list].has(name));
  const certificates = present('certificates').flatMap((name) => {
    const item = readServedItem(state, 'certificates', name);
    return item === undefined ? [] : withoutReferences(item);
  });
  const document: Config = {
    ...EMPTY_DOCUMENT,
    ...part,
    pools: [...(part.pools ?? []), ...present('pools').map((name) => ({ ...ANY_POOL, name }))],
    certificates: [...(part.certificates ?? []), ...certificates],
    secrets: [...(part.secrets ?? []), ...present('secrets').map((name) => ({ name, value: name }))],
  };
  const validated = validateRelations(document, clusterLevel(state));
  return validated.ok ? null : rejected(validated.errors, POSITION);
}

/** Summarizes what the validity of other resources can depend on. They are validated again only if this changes. */
export function outlineOf(row: ListRows[ListName] | null | undefined): string {
  if (row === undefined || row === null) return '';
  if ('keyPem' in row) return `${row.keyPem !== ''} ${row.acme !== undefined}`;
  return 'protocol' in row ? `${row.protocol} ${row.engine ?? 'proxy'} ${row.tls !== null}` : 'exists';
}
