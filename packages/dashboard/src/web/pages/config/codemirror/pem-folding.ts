/** Shows each PEM block as a one-line description. A block is unfolded while the cursor is in it. */
import { RangeSet, StateField, type Text, type Transaction } from '@codemirror/state';
import { Decoration, type DecorationSet, EditorView, WidgetType } from '@codemirror/view';
import { describeCertificate } from '../../../changes/describe-certificate.ts';
import { textOf } from './assistance.ts';

/** In a quoted string, line breaks are written as escapes. */
const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----[\w+/=\s\\]*-----END \1-----/g;

class PemWidget extends WidgetType {
  readonly #pem: string;
  readonly #label: string;

  constructor(pem: string, label: string) {
    super();
    this.#pem = pem;
    this.#label = label;
  }

  override eq(other: PemWidget): boolean {
    return other.#pem === this.#pem;
  }

  toDOM(view: EditorView): HTMLElement {
    const element = document.createElement('span');
    element.className = 'cm-pem';
    element.title = 'Click to show the text';
    element.textContent = this.#label.toLowerCase();
    element.addEventListener('click', () => {
      view.dispatch({ selection: { anchor: view.posAtDOM(element) + 1 } });
      view.focus();
    });
    if (this.#label.endsWith('CERTIFICATE'))
      void describeCertificate(this.#pem.replace(/(\\[rn]|\s*\n)+\s*/g, '\n')).then((description) => {
        element.textContent = description;
        element.title = `${description}\n${element.title}`;
      });
    return element;
  }
}

const blocksOf = (doc: Text): DecorationSet =>
  RangeSet.of(
    Array.from(textOf(doc).matchAll(PEM_BLOCK), ({ 0: pem, 1: label = '', index }) =>
      Decoration.replace({ widget: new PemWidget(pem, label) }).range(index, index + pem.length),
    ),
  );

/** Avoids a search of the whole document after ordinary keystrokes. */
function mayAffectBlocks(blocks: DecorationSet, { changes, newDoc }: Transaction): boolean {
  let isAffected = false;
  changes.iterChangedRanges((fromBefore, toBefore, from, to) => {
    if (isAffected) return;
    blocks.between(fromBefore, toBefore, () => void (isAffected = true));
    isAffected ||= newDoc.sliceString(Math.max(0, from - 5), to + 5).includes('-----');
  });
  return isAffected;
}

export const pemFolding = StateField.define<DecorationSet>({
  create: ({ doc }) => blocksOf(doc),
  update: (blocks, transaction) =>
    mayAffectBlocks(blocks, transaction) ? blocksOf(transaction.newDoc) : blocks.map(transaction.changes),
  provide: (field) =>
    EditorView.decorations.compute([field, 'selection'], (state) => {
      const { from: start, to: end } = state.selection.main;
      const filter = (from: number, to: number) => [start, end].every((at) => at <= from || at >= to);
      return state.field(field).update({ filter, filterFrom: start, filterTo: end });
    }),
});
