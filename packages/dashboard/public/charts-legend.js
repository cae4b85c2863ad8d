// @ts-check
/** The chart legend and data table, which show the values at the cursor. */
import { countText, durationText, NONE, shareText, timeText } from './charts-format.js';
import { element, show, table } from './dom.js';

/** @typedef {import('./charts-data.js').Line} Line */
/** @typedef {keyof import('./charts-data.js').Figures} Figure */
/**
 * @typedef {{ line: Line, slot: number, node?: string, backend?: string }} Entry a click selects its `node` or
 *   `backend`
 */
/** @typedef {{ title: string, entries: Entry[] }} Group */

/** @type {[Figure, string, (value: number | null | undefined) => string][]} */
const COLUMNS = [
  ['requests', 'Requests/s', countText],
  ['errors', 'Errors/s', countText],
  ['p50Ms', 'p50', durationText],
  ['p99Ms', 'p99', durationText],
  ['connections', 'Connections', countText],
  ['share', 'Share', shareText],
];

/** @param {Line} line @param {Figure} figure @param {number} index */
export function valueText(line, figure, index) {
  const [, , format = countText] = COLUMNS.find(([name]) => name === figure) ?? [];
  return format(line[figure][index]);
}

/** @param {Figure} figure */
const titleOf = (figure) => COLUMNS.find(([name]) => name === figure)?.[1].toLowerCase();

/** @param {number} slot */
export const swatch = (slot) => element('i', { class: `charts-swatch charts-slot-${slot}` });

/**
 * @param {HTMLElement} container
 * @param {readonly Group[]} groups
 * @param {{ figure: Figure, index: number, onChoose: (entry: Entry) => void }} how
 */
export function showLegend(container, groups, { figure, index, onChoose }) {
  show(
    container,
    groups.map(({ title, entries }) => {
      const items = entries.map((entry) => {
        const { line, slot } = entry;
        const value = valueText(line, figure, index);
        const why = line.error === null ? '' : line.error;
        return { key: line.key, data: [line.label, slot, value, why], entry, value, why };
      });
      return {
        key: title,
        data: [figure, items.map(({ key, data }) => [key, data])],
        make: () =>
          element(
            'div',
            { class: 'charts-keys', role: 'group', 'aria-label': title },
            element('small', {}, `${title}, ${titleOf(figure)}`),
            ...items.map(({ entry, value, why }) => keyOf(entry, value, why, onChoose)),
          ),
      };
    }),
  );
}

/** @param {Entry} entry @param {string} value @param {string} why @param {(entry: Entry) => void} onChoose */
function keyOf(entry, value, why, onChoose) {
  const { line, slot, node, backend } = entry;
  const content = [swatch(slot), line.label, ' '];
  if (why === '' || value !== NONE) content.push(element('span', { class: 'num' }, value), ' ');
  if (why !== '') content.push(element('small', { class: 'warn' }, why));
  if (node === undefined && backend === undefined) return element('span', {}, ...content);
  const title = `Show only ${line.label}`;
  return element('button', { type: 'button', class: 'plain', title, onclick: () => onChoose(entry) }, ...content);
}

/** @param {HTMLElement} container @param {readonly Entry[]} entries @param {{ index: number, seconds: number }} at */
export function showTable(container, entries, { index, seconds }) {
  const caption = `Traffic at ${timeText(seconds)}`;
  let body = container.querySelector('tbody');
  if (body === null) {
    const made = table(caption, ['', ...COLUMNS.map(([, title]) => title)]);
    container.replaceChildren(made.table);
    body = made.body;
  }
  container.querySelector('caption')?.replaceChildren(caption);
  show(
    body,
    entries.map(({ line, slot }) => {
      const values = COLUMNS.map(([figure, , format]) => format(line[figure][index]));
      return {
        key: line.key,
        data: [line.label, slot, values],
        make: () =>
          element(
            'tr',
            {},
            element('th', { scope: 'row' }, swatch(slot), line.label),
            ...values.map((value) => element('td', { class: 'num' }, value)),
          ),
      };
    }),
  );
}
