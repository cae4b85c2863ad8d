// @ts-check
/** The Events page: all retained events, with a filter. */
import { fail } from './actions.js';
import { LOCAL, request } from './api.js';
import { element } from './dom.js';
import { showEvents } from './events.js';

/** @import { ClusterEvent } from '@flotilla/shared/api' */

const EVENTS_COUNT = 1000;
/** Maps each filter option to event kinds of `GET /v1/events`. @type {Record<string, ClusterEvent['kind'][]>} */
const GROUPS = {
  Everything: [],
  'Nodes and leaders': ['node', 'leader', 'quorum', 'drain'],
  Backends: ['backend', 'discovery'],
  Configuration: ['config'],
  'Addresses and sessions': ['steering', 'session'],
};

/** @param {import('./app.js').App} app */
export function eventsPage(app) {
  const list = element('ol', { class: 'events panel' });
  const hint = element('p', { class: 'hint' });
  let newest = '';
  let isLoading = false;
  const choice = element(
    'select',
    { 'aria-label': 'Filter events', onchange: () => void load() },
    ...Object.keys(GROUPS).map((name) => element('option', {}, name)),
  );

  async function load() {
    if (isLoading) return;
    isLoading = true;
    try {
      const kinds = GROUPS[choice.value] ?? [];
      const { items } = await request('GET /v1/events', { query: { ...LOCAL, limit: EVENTS_COUNT, kind: kinds } });
      showEvents(list, items, app.goBack);
      hint.textContent = items.length === 0 ? 'No events match the filter.' : '';
    } catch (error) {
      fail(error);
    } finally {
      isLoading = false;
    }
  }

  return {
    root: element(
      'section',
      { class: 'column' },
      element('div', { class: 'bar' }, element('h2', {}, 'Events'), choice),
      hint,
      list,
    ),
    /** @param {import('./feed.js').Data} data */
    update({ events }) {
      const [first] = events.items;
      const signature = `${first?.index} ${first?.timeMs} ${first?.summary}`;
      if (signature === newest) return;
      newest = signature;
      void load();
    },
  };
}
