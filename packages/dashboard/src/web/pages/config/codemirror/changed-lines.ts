/** Marks the lines that differ from the revision on which the draft is based. */
import { RangeSet, StateEffect, StateField, type Text } from '@codemirror/state';
import { Decoration, type DecorationSet, EditorView } from '@codemirror/view';
import type { Hunk } from '../text/lines.ts';

export const setHunks = StateEffect.define<readonly Hunk[]>();

const ADDED = Decoration.line({ class: 'cm-addedLine' });
const CHANGED = Decoration.line({ class: 'cm-changedLine' });
const AFTER_REMOVED = Decoration.line({ class: 'cm-afterRemovedLine' });

function marksOf(doc: Text, hunks: readonly Hunk[]): DecorationSet {
  const start = (index: number): number => doc.line(Math.min(index + 1, doc.lines)).from;
  const marks = hunks.flatMap(({ at, added, removed }) =>
    added.length === 0
      ? [AFTER_REMOVED.range(start(at))]
      : added.map((_, index) => (removed.length === 0 ? ADDED : CHANGED).range(start(at + index))),
  );
  return RangeSet.of(marks);
}

export const changedLines = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, { effects, changes, newDoc }) {
    const effect = effects.find((candidate) => candidate.is(setHunks));
    return effect === undefined ? marks.map(changes) : marksOf(newDoc, effect.value);
  },
  provide: (field) => EditorView.decorations.from(field),
});
