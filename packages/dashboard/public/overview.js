// @ts-check
/** The Overview page: key figures, traffic charts, nodes, steering and recent events. */
import { byId, element, show } from './dom.js';
import { eventText, showEvents } from './events.js';
import { steeringSections } from './steering.js';
import { isDown, unhealthyFirst, nodeStatus } from './summary.js';
import { badge, count } from './format.js';

/** @import { ClusterEvent, MemberStatus } from '@flotilla/shared/api' */

const EVENTS_SHOWN_COUNT = 30;

/** @param {string} title @param {string} value @param {string} more @param {string} href */
const tile = (title, value, more, href) =>
  element(
    'a',
    { class: 'tile panel', href },
    element('small', {}, title),
    element('strong', {}, value),
    element('small', {}, more),
  );

/** @param {import('./feed.js').Data} data @returns {{ key: string, data: string[], make: () => Element }[]} */
function tiles({ status, members, health }) {
  const ready = members.items.filter((item) => item.ready).length;
  const down = health.items.filter(isDown).length;
  const pools = new Set(health.items.map((item) => item.pool)).size;
  const leader = status.leader === null ? ['none', 'changes are refused'] : [status.leader.id, `term ${status.term}`];
  /** @type {[string, string, string, string][]} */
  const all = [
    ['Nodes ready', `${ready} of ${members.items.length}`, `connected to ${status.node.id}`, '#/nodes'],
    [
      'Backends up',
      `${(health.items.length - down).toLocaleString('en')} of ${health.items.length.toLocaleString('en')}`,
      `in ${count(pools, 'pool')}`,
      down > 0 ? '#/backends?show=down' : '#/backends',
    ],
    ['Leader', leader[0] ?? '', leader[1] ?? '', '#/nodes'],
    [
      'Configuration',
      `revision ${status.revision}`,
      status.revision === 0 ? 'empty' : status.quorum ? 'the same on all nodes' : 'as last agreed',
      '#/config',
    ],
  ];
  return all.map((item) => ({ key: item[0], data: item, make: () => tile(...item) }));
}

/** @param {MemberStatus} member */
function nodeCard(member) {
  const [tone, word] = nodeStatus(member);
  const open = member.drain?.connections ?? 0;
  const why = open > 0 ? `${count(open, 'connection')} left` : '';
  const role = member.role === 'leader' ? 'leader' : '';
  return {
    key: member.id,
    data: [tone, word, why, role],
    make: () =>
      element(
        'a',
        { class: `card panel ${tone}-edge${role === '' ? '' : ' leader'}`, href: '#/nodes' },
        element('strong', {}, member.id),
        badge(tone, word),
        element('small', {}, why || role),
      ),
  };
}

/** Getting-started steps, shown instead of the charts while there is no configuration. */
const firstSteps = () =>
  element(
    'section',
    { id: 'first', class: 'panel', hidden: true },
    element('h2', {}, 'Getting started'),
    element(
      'ol',
      {},
      element(
        'li',
        {},
        element('a', { href: '#/config' }, 'Open the configuration'),
        '. It contains an example listener and pool. Enter the addresses of your servers and apply it.',
      ),
      element('li', {}, 'Send requests to the port of the listener. Every node carries traffic.'),
      element('li', {}, 'Come back here to see how the requests are distributed.'),
    ),
    element('p', { class: 'hint' }, 'From a file: ', element('code', {}, 'flotilla apply FILE')),
  );

/**
 * Loads the charts in the background, so that the rest of the page does not wait for them.
 * @param {import('./app.js').App} app @param {HTMLElement} container
 */
function chartsIn(app, container) {
  /** @type {ReturnType<typeof import('./charts.js').mountCharts> | null} */
  let charts = null;
  let isOpen = true;
  /** @type {{ time: string, kind: string, text: string }[]} */
  let marks = [];
  let signature = '';
  const load = async () => {
    const { mountCharts } = await import('./charts.js');
    if (!isOpen) return;
    document.head.append(element('link', { rel: 'stylesheet', href: '/charts.css' }));
    charts = mountCharts(container);
    charts.select(app.route.chosen);
    charts.setMarks(marks);
  };
  load().catch((error) => console.warn('no charts:', error));
  return {
    /** @param {readonly ClusterEvent[]} events */
    setMarks(events) {
      const next = `${events.length} ${events[0]?.index} ${events[0]?.summary}`;
      if (next === signature) return;
      signature = next;
      marks = events.map((event) => ({
        time: new Date(event.timeMs).toISOString(),
        kind: event.kind,
        text: eventText(event),
      }));
      charts?.setMarks(marks);
    },
    close() {
      isOpen = false;
      charts?.destroy();
    },
  };
}

/** @param {import('./app.js').App} app */
export function overviewPage(app) {
  const sections = steeringSections();
  const root = element(
    'div',
    { class: 'split' },
    element(
      'div',
      { class: 'column' },
      element('div', { id: 'tiles' }),
      firstSteps(),
      element('section', { id: 'charts', 'aria-label': 'Charts' }),
      element('section', {}, element('h2', {}, 'Nodes'), element('div', { id: 'nodes', class: 'cards' })),
      ...sections.map((item) => item.root),
    ),
    element(
      'section',
      { class: 'column', 'aria-labelledby': 'events-title' },
      element('h2', { id: 'events-title' }, 'Recent events ', element('a', { href: '#/events', class: 'more' }, 'All')),
      element('ol', { id: 'events', class: 'events panel' }),
    ),
  );
  const charts = chartsIn(app, /** @type {HTMLElement} */ (root.querySelector('#charts')));
  return {
    root,
    /** @param {import('./feed.js').Data} data */
    update(data) {
      const { status, members, steering, events } = data;
      const isEmpty = status.revision === 0;
      byId('first').hidden = !isEmpty;
      byId('charts').hidden = isEmpty;
      show(byId('tiles'), tiles(data));
      show(byId('nodes'), unhealthyFirst(members.items).map(nodeCard));
      for (const item of sections) item.update(steering);
      showEvents(byId('events'), (events?.items ?? []).slice(0, EVENTS_SHOWN_COUNT), app.goBack);
      charts.setMarks(events?.items ?? []);
    },
    close: () => charts.close(),
  };
}
