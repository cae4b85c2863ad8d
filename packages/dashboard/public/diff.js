// @ts-check
/** Renders a configuration diff and its impact on listeners, backends and hash keys. */
import { element } from './dom.js';
import { abbreviated } from './format.js';

/** @import { ConfigChange, ConfigDiff, ConfigImpact, DryRunResponse } from '@flotilla/shared/api' */

const CHANGES_SHOWN_COUNT = 200;
const VALUE_MAX_CHARS = 160;
const SIGNS = { added: '+', removed: '−', changed: '~' };

/** @param {unknown} value */
function valueText(value) {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return text.length > VALUE_MAX_CHARS ? `${text.slice(0, VALUE_MAX_CHARS)} …` : text;
}

/** @param {ConfigChange} change */
function changeLine(change) {
  const { path, kind, before, after } = change;
  return element(
    'li',
    { class: kind },
    element('span', { class: 'sign', title: kind }, SIGNS[kind]),
    element(
      'span',
      { class: 'text' },
      element('strong', {}, path),
      ' ',
      before !== undefined && element('del', {}, valueText(before)),
      before !== undefined && after !== undefined && ' → ',
      after !== undefined && element('ins', {}, valueText(after)),
      before === undefined && after === undefined && '(secret)',
    ),
  );
}

/** @param {ConfigImpact} impact @returns {string[]} */
function impactLines(impact) {
  const { listenersOpened, listenersClosed, listenersRebound, backendsAdded, backendsRemoved, keysMoved } = impact;
  /** @type {[readonly string[], string][]} */
  const lists = [
    [listenersOpened, 'Listeners opened:'],
    [listenersClosed, 'Listeners closed, including their connections:'],
    [listenersRebound, 'Listeners rebound:'],
    [backendsAdded, 'Backends added:'],
    [backendsRemoved, 'Backends removed (open requests will finish):'],
  ];
  return [
    ...lists.filter(([names]) => names.length > 0).map(([names, label]) => `${label} ${abbreviated(names)}.`),
    ...keysMoved.map(
      ({ pool, ratio }) => `Pool ${pool}: ${(ratio * 100).toFixed(0)} % of the keys move to other backends.`,
    ),
  ];
}

/** @param {ConfigDiff} diff @param {DryRunResponse['warnings']} [warnings] */
export function diffView({ changes, impact }, warnings = []) {
  const hidden = changes.length - CHANGES_SHOWN_COUNT;
  return element(
    'div',
    { class: 'diff' },
    ...warnings.map(({ path, message }) => element('p', { class: 'warn' }, `▲ ${path}: ${message}`)),
    ...impactLines(impact).map((line) => element('p', {}, line)),
    element('ul', {}, ...changes.slice(0, CHANGES_SHOWN_COUNT).map(changeLine)),
    hidden > 0 && element('p', { class: 'hint' }, `… and ${hidden} more changes`),
    changes.length === 0 && element('p', { class: 'hint' }, 'No changes.'),
  );
}
