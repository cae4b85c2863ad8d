// @ts-check
/** Renders the event list, which combines changes made by users with cluster events. */
import { button, element, show } from './dom.js';
import { duration, isolated, timeTag } from './format.js';

/** @import { ClusterEvent } from '@flotilla/shared/api' */

/** @param {ClusterEvent} event @returns {import('./format.js').Tone} */
function toneOf({ kind, summary }) {
  if (kind === 'config' || kind === 'session') return 'quiet';
  if (/\bdown:|does not respond|no quorum|fenced|ejected/.test(summary)) return 'bad';
  return /^up:|again|\bup:/.test(summary) ? 'good' : 'quiet';
}

const SIGNS = { good: '●', warn: '▲', bad: '✕', quiet: '○' };

/** Returns the main text of an event and optional details. @param {ClusterEvent} event @returns {[string, string]} */
function wordsOf({ kind, target, summary }) {
  const [, verdict = '', reason = ''] = /^(\w+): (.*)$/s.exec(summary) ?? [];
  if (kind === 'backend' && verdict !== '')
    return verdict === 'up' ? [`${target} is up again`, ''] : [`${target} is ${verdict}`, reason];
  const [, node, addresses = ''] = /^(\S+)#\w+ is there: (.*)$/.exec(summary) ?? [];
  if (node !== undefined) return [`${node} joined`, addresses];
  const [, ms, why = ''] = /^drain within (\d+) ms(?:: (.*))?$/s.exec(summary) ?? [];
  if (ms !== undefined) return [`${target} is being drained, with ${duration(Number(ms))} for open connections`, why];
  if (summary === 'drain undone') return [`${target} is back in service`, ''];
  const isNamed = target === '' || target === 'config' || summary.includes(target);
  return [isNamed ? summary : `${target} ${summary}`, ''];
}

/** @param {ClusterEvent} event */
export function eventText(event) {
  const [text, more] = wordsOf(event);
  return more === '' ? text : `${text}: ${more}`;
}

/** Returns the author to display, or '' for automatic and anonymous changes. @param {string} author */
const person = (author) => (author.startsWith('node:') || author === 'anonymous' ? '' : author);

/**
 * @param {Element} list @param {readonly ClusterEvent[]} events newest first
 * @param {(event: ClusterEvent) => void} goBack rolls back the configuration change of an event
 */
export function showEvents(list, events, goBack) {
  // Only the newest change gets an Undo button, because rolling back further would also revert later changes.
  const newest = events.find((event) => event.revision !== null);
  /** @type {Map<string, number>} */
  const seen = new Map();
  const items = events.map((event) => {
    // One log entry can produce several identical events, so number them to get unique keys.
    const name = `${event.index} ${event.kind} ${event.target} ${event.summary}`;
    const nth = (seen.get(name) ?? 0) + 1;
    seen.set(name, nth);
    return { key: `${name} ${nth}`, data: event === newest, make: () => line(event, event === newest ? goBack : null) };
  });
  show(list, items);
}

/** @param {ClusterEvent} event @param {((event: ClusterEvent) => void) | null} goBack */
function line(event, goBack) {
  const tone = toneOf(event);
  const [text, more] = wordsOf(event);
  const small = [more, person(event.author)].filter((part) => part !== '').join('; ');
  const back =
    goBack !== null &&
    (event.previousRevision ?? 0) > 0 &&
    button('Undo …', () => goBack(event), {
      class: 'plain',
      title: `Preview a rollback to revision ${event.previousRevision}`,
    });
  return element(
    'li',
    { 'data-kind': event.kind },
    timeTag(event.timeMs),
    element('span', { class: `sign ${tone}`, title: event.kind }, SIGNS[tone]),
    element('span', { class: 'text' }, isolated(text), ' ', element('small', {}, isolated(small))),
    back,
  );
}
