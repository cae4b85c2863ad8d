/**
 * Finds and replaces every copy of the private keys and secrets of the configuration: in the current rows, in what
 * providers and `apply` have submitted, and in the history. A rollback therefore works after the old key is gone.
 */
import { type Context, ok } from '../../../state/context.ts';
import { hashText, newLanes } from '../../../state/hash.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { Section } from '../../../state/table.ts';
import type { CredentialsReseal } from './commands.ts';

export interface SealedValue {
  readonly kind: 'certificate' | 'secret';
  readonly name: string;
  /** In plain text if it was stored before the cluster had an encryption key. */
  readonly text: string;
  readonly isServed: boolean;
}

const FIELDS = [
  { kind: 'certificate', list: 'certificates', field: 'keyPem' },
  { kind: 'secret', list: 'secrets', field: 'value' },
] as const;

/** Identifies a value without repeating it in the log. */
export function valueId({ kind, name, text }: SealedValue): string {
  const lanes = newLanes();
  hashText(text, 1, lanes);
  return `${kind}/${name}/${lanes.lo}/${lanes.hi}`;
}

export function sealedValues(state: ReadonlyState): SealedValue[] {
  const values: SealedValue[] = [];
  // Nothing is written, because no replacement is returned.
  rewrite(state as State, (value) => void values.push(value));
  return values;
}

export function applyReseal(context: Context, { items }: CredentialsReseal): CommandResult {
  const replacements = new Map(items.map(({ from, to }) => [from, to]));
  const { state, changes } = context;
  rewrite(state, (value) => {
    const next = replacements.get(valueId(value));
    // A node that has restarted without the old key could not decrypt the previous text, so it must try again.
    if (next !== undefined && value.isServed) changes.items[`${value.kind}s`].add(value.name);
    return next;
  });
  changes.routingPart = true;
  recordAudit(context, 'cluster', `private keys and secrets encrypted again: ${items.length}`);
  return ok(context, true);
}

function rewrite(state: State, replacementOf: (value: SealedValue) => string | undefined): void {
  let replacedCount = 0;
  const update = <V>(table: Section<V>, map: (row: V, key: string) => V): void => {
    for (const [key, row] of table.entries()) {
      const before = replacedCount;
      const next = map(row, key);
      if (replacedCount > before) table.set(key, next);
    }
  };
  for (const { kind, list, field } of FIELDS) {
    const replaced = <T>(item: T, name: string, isServed = false): T => {
      const text = (item as Record<string, unknown> | null | undefined)?.[field];
      const next = typeof text === 'string' && text !== '' ? replacementOf({ kind, name, text, isServed }) : undefined;
      if (next === undefined) return item;
      replacedCount += 1;
      return { ...item, [field]: next };
    };
    update<unknown>(state[list], (row, name) => replaced(row, name, true));
    update(state.submissions, (row) => {
      if (row.kind !== kind) return row;
      return { ...row, claims: row.claims.map((claim) => ({ ...claim, value: replaced(claim.value, row.name) })) };
    });
    if (kind === 'secret')
      update(state.inputs, (row) => ({ ...row, secrets: row.secrets.map((item) => replaced(item, item.name)) }));
    update(state.history, (row) => {
      const items = Object.entries<unknown>(row.undo[list] ?? {}).map(
        ([name, item]) => [name, replaced(item, name)] as const,
      );
      return { ...row, undo: { ...row.undo, [list]: Object.fromEntries(items) } };
    });
  }
}
