/**
 * Stores the files that `apply` has submitted, in the same log entry as their change. Each is the base from which the
 * next `apply` of that file finds edits. They are separate from the history, so that no other kind of change displaces them.
 */
import { type AppliedInput, isSame, LEVEL_OF } from '@flotilla/shared';
import { closed, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { countField } from '../../../state/command-schema.ts';
import type { Context } from '../../../state/context.ts';
import type { State } from '../../../state/state.ts';
import type { Input } from './tables.ts';

const INPUTS_MAX_COUNT = 64;
const INPUTS_MAX_BYTES = 16_777_216;
const COMMIT_SHOWN_CHARS = 12;

export const CommitSchema = Type.String({ pattern: '^[0-9a-f]{7,64}$' });

export const InputFileSchema = closed({
  saved: closed({ revision: countField, at: countField }),
  commit: Type.Optional(CommitSchema),
  path: Type.Optional(Type.String({ maxLength: 4_096 })),
  branch: since(
    LEVEL_OF.inputBranches,
    Type.Optional(closed({ id: Type.String({ maxLength: 64 }), committedAt: countField })),
  ),
});

export const InputSchema = closed({
  file: InputFileSchema,
  parent: Type.Optional(countField),
  isEqual: Type.Boolean(),
  packed: Type.String(),
  secrets: Type.Array(closed({ name: Type.String(), value: Type.String() })),
});

/** Labels the summary of a revision with the commit of its files. The label comes first, because summaries are truncated. */
export const withCommit = (summary: string, commit: string | undefined): string =>
  commit === undefined ? summary : `commit ${commit.slice(0, COMMIT_SHOWN_CHARS)}: ${summary}`;

const contentOf = ({ file, packed, secrets }: Input) => [file, packed, secrets];

/** Call this after the change has been committed. */
export function recordInput({ state, index, timeMs }: Context, input: Input): void {
  const { inputs, history, meta } = state;
  const parent = inputs.get(String(input.parent));
  // A pipeline that repeats a commit must not displace other inputs.
  const isNewResult = meta.revision === index || (input.isEqual && parent?.result.revision !== meta.revision);
  if (!isNewResult && parent !== undefined && isSame(contentOf(parent), contentOf(input))) return;
  const at = history.get(String(meta.revision))?.timeMs ?? timeMs;
  const result: AppliedInput['result'] = { revision: meta.revision, at };
  inputs.set(String(index), { ...input, id: index, result, isUndone: false });
  while (inputs.size > INPUTS_MAX_COUNT || inputs.bytes > INPUTS_MAX_BYTES) evict(state);
}

/** Prefers inputs that are no longer the base of any file. The newer half stays, because a guard may return to it. */
function evict({ inputs }: State): void {
  const rows = [...inputs.entries()].map(([, row]) => row);
  const superseded = new Set(rows.map((row) => (row.isUndone ? row.id : row.parent)));
  const unused = rows.slice(0, rows.length >> 1).find(({ id }) => superseded.has(id));
  if (unused === undefined) inputs.deleteOldest();
  else inputs.delete(String(unused.id));
}

/** Makes the previous input the base again, so that a corrected file does not conflict with the undo of `revision`. */
export function undoInputs({ inputs }: State, revision: number): void {
  for (const [key, row] of inputs.entries())
    if (row.result.revision === revision) inputs.set(key, { ...row, isUndone: true });
}
