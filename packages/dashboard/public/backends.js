// @ts-check
/** The Backends page: health, weights and states. Unhealthy backends come first, so that large pools stay usable. */
import { backendDetails, setState, setWeight } from './backend.js';
import { button, cell, element, setText, show, table } from './dom.js';
import { isDown } from './summary.js';
import { badge, percent } from './format.js';

/** @import { BackendHealth, DiscoveryStatus } from '@flotilla/shared/api' */
/** @import { Data } from './feed.js' */
/** @import { Pool } from './summary.js' */

/** Rows shown per pool until "Show all" is clicked. Also the rows per table, so that off-screen tables skip layout. */
const ROWS_COUNT = 50;
const TITLES = ['Backend', 'Verdict', 'Checked by', 'Weight', 'State', 'Share', 'Open'];
/** Maximum number of observers in a row. The details dialog lists all of them. */
const OBSERVERS_COUNT = 8;
const STATES = /** @type {const} */ (['enabled', 'draining', 'maintenance']);
const SHOWN = { all: 'All', down: 'Not up', differing: 'Nodes disagree', out: 'Out of service' };

/** @typedef {Pick<BackendHealth, 'verdict' | 'reason' | 'observers' | 'avoidedHere'>} Health */
/**
 * @typedef {object} Backend
 * @property {string} pool
 * @property {Pool['backends'][number]} config
 * @property {Health} health
 * @property {number | null} share null if the pool has no traffic
 * @property {number} open
 */

/** @param {Health} health @returns {import('./format.js').Tone} */
function verdictTone({ verdict, avoidedHere }) {
  if (avoidedHere) return 'warn';
  if (verdict === 'up') return 'good';
  return verdict === 'unknown' ? 'quiet' : 'bad';
}

/** Returns true if the nodes disagree about the backend's health. @param {Health} health */
function isDisputed({ observers, verdict }) {
  const failing = observers.filter((item) => item.counts && !item.ok).length;
  const passing = observers.filter((item) => item.counts && item.ok).length;
  return failing > 0 && (passing > 0 || verdict === 'up');
}

/** @param {Backend} backend */
const isBad = ({ health }) => isDown(health);

/**
 * Splits a list into the items that match and those that do not.
 * @template T @param {readonly T[]} all @param {(item: T) => boolean} matches @returns {[T[], T[]]}
 */
const partition = (all, matches) => [all.filter(matches), all.filter((item) => !matches(item))];

/** @param {Backend} backend @param {string} shown */
function isShown({ config, health }, shown) {
  if (shown === 'down') return isDown(health);
  if (shown === 'differing') return isDisputed(health);
  return shown !== 'out' || config.state !== 'enabled' || config.weight === 0;
}

/** Renders each node's check result compactly, up to a limit. @param {Health['observers']} observers */
function observations(observers) {
  const hidden = observers.length - OBSERVERS_COUNT;
  const shown = observers.slice(0, OBSERVERS_COUNT).map(({ node, ok, detail, latencyMs, counts, why }) =>
    element(
      'span',
      {
        class: `seen ${counts ? (ok ? 'good' : 'bad') : 'quiet'}`,
        title: `${node}: ${ok ? `${latencyMs.toFixed(1)} ms` : detail}${counts ? '' : ` (not counted: ${why})`}`,
      },
      `${ok ? '✓' : '✕'} ${node}`,
    ),
  );
  return [...shown, hidden > 0 && element('small', {}, `and ${hidden} more`)];
}

/** @param {Backend} backend @param {import('./app.js').App} app */
function row(backend, app) {
  const { pool, config, health, share, open } = backend;
  const { id, address, weight, state } = config;
  const { verdict, reason, observers, avoidedHere } = health;
  // The share covers the last minute, so it would be misleading for a backend that is now out of service.
  const part = share === null || isDown(health) || state === 'maintenance' ? '–' : percent(share);
  const seen = observers.map((item) => [item.node, item.ok, item.counts, item.ok ? '' : item.detail]);
  const word = avoidedHere ? 'avoided by this node' : verdict;
  const why = avoidedHere ? `last verdict: ${verdict}` : verdict === 'up' ? '' : reason;
  // In large clusters only failing observers are fetched, so show the verdict's reason if there are none.
  const all = observers.length === 0 && verdict === 'up' ? reason : '';
  const make = () => {
    const number = { type: 'number', min: '0', max: '1000', value: String(weight), 'aria-label': `weight of ${id}` };
    /** @param {{ currentTarget: HTMLInputElement }} event */
    const changeWeight = ({ currentTarget: target }) => {
      // Mark the edit as submitted, so that updates from the cluster can replace the field again.
      target.defaultValue = target.value;
      // An empty field is not a weight of 0.
      const wanted = target.value.trim() === '' ? weight : Number(target.value);
      target.value = String(wanted);
      void setWeight(backend, wanted, app.feed.data).then((isDone) => {
        if (!isDone) target.value = target.defaultValue = String(weight);
      });
    };
    /** @param {{ currentTarget: HTMLSelectElement }} event */
    const changeState = ({ currentTarget: target }) => {
      const wanted = STATES[target.selectedIndex] ?? state;
      target.value = state;
      void setState(backend, wanted, app.feed.data);
    };
    const options = STATES.map((item) => element('option', { selected: item === state }, item));
    return element(
      'tr',
      { 'data-backend': id, 'data-pool': pool },
      element(
        'td',
        { class: 'name' },
        button(id, () => void backendDetails(pool, id, app), { class: 'link', title: 'Show health checks' }),
        ' ',
        element('small', { class: 'num' }, address),
      ),
      cell('Verdict', {}, badge(verdictTone(health), word), element('small', { class: 'why' })),
      cell('Checked by', { class: 'checks' }, ...observations(observers), all !== '' && element('small', {}, all)),
      cell('Weight', {}, element('input', { ...number, onchange: changeWeight })),
      cell('State', {}, element('select', { 'aria-label': `state of ${id}`, onchange: changeState }, ...options)),
      cell('Share', { class: 'num' }, element('span', { class: 'share' })),
      cell('Open', { class: 'num' }, element('span', { class: 'open' })),
    );
  };
  const live = { why, share: part, open: open.toLocaleString('en') };
  return { key: id, data: [address, weight, state, word, all, seen], make, live };
}

/** @param {Data} data @returns {Map<string, Backend[]>} by pool */
function backendsOf({ pools, discoveries, health, load }) {
  const found = new Map(health.items.map((item) => [`${item.pool}/${item.backend}`, item]));
  const loads = new Map(load?.items.map((item) => [`${item.pool}/${item.backend}`, item]));
  /** @type {Health} */
  const unknown = { verdict: 'unknown', reason: '', observers: [], avoidedHere: false };
  return new Map(
    pools?.items.map((pool) => {
      const discovered = discoveries?.items.find((item) => item.pool === pool.name)?.backends ?? [];
      const all = [...pool.backends, ...discovered].map((config) => {
        const key = `${pool.name}/${config.id}`;
        const { share, open } = loads.get(key) ?? { share: null, open: 0 };
        return { pool: pool.name, config, health: found.get(key) ?? unknown, share, open };
      });
      return [pool.name, all];
    }),
  );
}

/** @param {Pool} pool @param {Backend[]} all @param {DiscoveryStatus | undefined} discovery */
function poolTitle({ name, algorithm }, all, discovery) {
  const up = all.filter(({ health }) => !isDown(health)).length;
  const found = discovery === undefined ? '' : discovery.fault || `discovered as ${discovery.name}`;
  return {
    data: [algorithm, up, all.length, found],
    make: () =>
      element(
        'h3',
        {},
        name,
        ' ',
        badge(up === all.length ? 'good' : up === 0 ? 'bad' : 'warn', `${up} of ${all.length} up`),
        element('small', {}, ` ${algorithm} `),
        found !== '' && element('small', { class: discovery?.fault === '' ? undefined : 'warn' }, found),
      ),
  };
}

/** @typedef {{ root: Element, title: Element, rows: Element, more: HTMLElement }} PoolPart */

/** @param {Element} container @param {string} pool @param {import('./dom.js').Item[]} rows */
function showRows(container, pool, rows) {
  const starts = Array.from({ length: Math.max(1, Math.ceil(rows.length / ROWS_COUNT)) }, (_, at) => at * ROWS_COUNT);
  const make = () => {
    const { table: tableElement } = table(`Backends of ${pool}`, TITLES);
    // The column group gives all tables the same column widths. Only the first table shows its header.
    tableElement.prepend(element('colgroup', {}, ...TITLES.map(() => element('col'))));
    return element('div', { class: 'rows' }, tableElement);
  };
  show(
    container,
    starts.map((start) => ({ key: String(start), data: null, make })),
  );
  for (const [at, body] of [...container.querySelectorAll('tbody')].entries())
    show(body, rows.slice(at * ROWS_COUNT, (at + 1) * ROWS_COUNT));
}

const HINT =
  'A majority of the nodes decides whether a backend is up. Weights and states apply to all nodes. Share and open requests are for this node only.';

class BackendsPage {
  #app;
  #list = element('div', { id: 'backends' });
  #shown;
  #text = '';
  /** Pools that are expanded to show all rows. @type {Set<string>} */
  #expanded = new Set();
  /** @type {Map<string, PoolPart>} */
  #parts = new Map();
  /** The data of the last render, to skip redundant ones. @type {unknown[]} */
  #drawn = [];
  root;

  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.#app = app;
    this.#shown = app.route.query.get('show') ?? 'all';
    const find = element('input', {
      type: 'search',
      placeholder: 'Name, address or pool',
      'aria-label': 'Find backends',
      oninput: ({ currentTarget: target }) => {
        this.#text = target.value.trim().toLowerCase();
        this.#draw();
      },
    });
    /** @param {{ currentTarget: HTMLSelectElement }} event */
    const onchange = ({ currentTarget: target }) => {
      this.#shown = target.value;
      this.#draw();
    };
    const options = Object.entries(SHOWN).map(([value, title]) =>
      element('option', { value, selected: value === this.#shown }, title),
    );
    const choice = element('select', { 'aria-label': 'Filter backends', onchange }, ...options);
    const bar = element('div', { class: 'bar' }, element('h2', {}, 'Backends'), find, choice);
    this.root = element('section', { class: 'column' }, bar, element('p', { class: 'hint' }, HINT), this.#list);
  }

  /** @param {Data} data */
  update({ pools, health, load, discoveries }) {
    const sources = [pools, health, load, discoveries];
    if (pools === undefined || sources.every((item, at) => item === this.#drawn[at])) return;
    this.#drawn = sources;
    this.#draw();
  }

  #draw() {
    if (!this.#app.feed.isComplete) return;
    const { data } = this.#app.feed;
    if (data.pools === undefined) return;
    const all = backendsOf(data);
    // Pools with unhealthy backends come first. Both groups keep the order of the configuration.
    const [bad, good] = partition(data.pools.items, ({ name }) => all.get(name)?.some(isBad) === true);
    const sections = [...bad, ...good].flatMap((pool) =>
      this.#section(pool, all.get(pool.name) ?? [], data.discoveries),
    );
    const none =
      data.pools.items.length === 0
        ? 'There are no pools yet. Create one on the Configuration page.'
        : 'No backends match the filter.';
    const empty = { key: '', data: none, make: () => element('p', { class: 'hint' }, none) };
    show(this.#list, sections.length === 0 ? [empty] : sections);
  }

  /**
   * @param {Pool} pool @param {Backend[]} backends @param {Data['discoveries']} discoveries
   * @returns {import('./dom.js').Item[]}
   */
  #section(pool, backends, discoveries) {
    const { name } = pool;
    const chosen = backends.filter(
      (item) =>
        isShown(item, this.#shown) &&
        `${name}/${item.config.id} ${item.config.address}`.toLowerCase().includes(this.#text),
    );
    if (chosen.length === 0 && (this.#text !== '' || this.#shown !== 'all')) return [];
    const container = this.#parts.get(name) ?? this.#part(name);
    const discovery = discoveries?.items.find((item) => item.pool === name);
    show(container.title, [{ key: name, ...poolTitle(pool, backends, discovery) }]);
    const sorted = partition(chosen, isBad).flat();
    const visible = this.#expanded.has(name) ? sorted : sorted.slice(0, ROWS_COUNT);
    showRows(
      container.rows,
      name,
      visible.map((item) => row(item, this.#app)),
    );
    container.more.hidden = visible.length === sorted.length;
    setText(container.more, `Show all ${sorted.length.toLocaleString('en')}`);
    return [{ key: name, data: null, make: () => container.root }];
  }

  /** @param {string} name @returns {PoolPart} */
  #part(name) {
    const rows = element('div', { class: 'panel scroll' });
    const title = element('div', { class: 'pool-title' });
    const showAll = () => {
      this.#expanded.add(name);
      this.#draw();
    };
    const more = button('', showAll, { hidden: true });
    const root = element('section', { 'data-pool': name }, title, rows, more);
    const section = { root, title, rows, more };
    this.#parts.set(name, section);
    return section;
  }
}

/** @param {import('./app.js').App} app */
export const backendsPage = (app) => new BackendsPage(app);
