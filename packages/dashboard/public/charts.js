// @ts-check
/**
 * Traffic charts of the last 15 minutes for the cluster, a node or a backend. They share their time axis, colors and
 * cursor.
 */
import { busiest, Colors } from './charts-data.js';
import { ChartsFeed } from './charts-feed.js';
import { countText, durationText, shareText, timeText } from './charts-format.js';
import { showLegend, showTable, swatch, valueText } from './charts-legend.js';
import { colorReader, isMarked, Plot } from './charts-plot.js';
import { button, element, showOne } from './dom.js';

/** Events within this many steps of the cursor are described in the caption. */
const NEAR_STEPS = 1.5;
const MINUTE_STEPS = 12;

/** @typedef {import('./charts-data.js').Line} Line */
/** @typedef {import('./charts-feed.js').Scope} Scope */
/** @typedef {import('./charts-legend.js').Entry} Entry */
/** @typedef {import('./charts-legend.js').Figure} Figure */
/** @typedef {{ time: string, kind: string, text: string }} ChartEvent */
/** @typedef {{ onSelect?: (scope: Scope) => void }} Options */

/** `figure` is the plotted value, `more` a second value for the Total view, and `of` the grouping of a share chart. */
const PLOTS = /** @type {const} */ ([
  { figure: 'requests', title: 'Requests per second', format: countText },
  { figure: 'errors', title: 'Errors per second', format: countText },
  { figure: 'p99Ms', more: 'p50Ms', title: 'Latency', format: durationText },
  { figure: 'connections', title: 'Connections', format: countText },
  { figure: 'share', of: 'nodes', title: 'Share of nodes', format: shareText },
  { figure: 'share', of: 'backends', title: 'Share of backends', format: shareText },
]);
const SPLITS = /** @type {const} */ ({ total: 'Total', nodes: 'By node', backends: 'By backend' });

class Charts {
  #colors = { nodes: new Colors(), backends: new Colors() };
  /** @type {keyof typeof SPLITS} */
  #split = 'total';
  /** The figure that the legend shows. @type {Figure} */
  #figure = 'share';
  /** Time at the cursor in seconds, or null for the newest sample. @type {number | null} */
  #at = null;
  /** @type {import('./charts-plot.js').Mark[]} */
  #marks = [];
  #problem = '';

  /** @param {HTMLElement} root @param {Options} options */
  constructor(root, options) {
    this.root = root;
    this.options = options;
    this.color = colorReader(root);
    this.bar = element('div', { class: 'charts-choice' });
    this.now = element('p', { class: 'charts-now num', 'aria-live': 'polite' });
    this.legend = element('div', { class: 'charts-legend' });
    this.table = element('div', { class: 'charts-table', hidden: true });
    this.plots = PLOTS.map((item) => {
      const onPoint = (/** @type {number | null} */ index) => this.#point(index);
      const onEnter = () => this.#selectFigure(item.figure);
      const { title, format } = item;
      return {
        ...item,
        plot: new Plot({ title, format, isShare: 'of' in item, colors: this.color, onPoint, onEnter }),
      };
    });
    const label = 'Charts of the last 15 minutes. Arrow keys move through time.';
    const onkeydown = (/** @type {KeyboardEvent} */ event) => this.#key(event);
    this.grid = element(
      'div',
      { class: 'charts-grid', tabindex: '0', role: 'group', 'aria-label': label, onkeydown },
      ...this.plots.map(({ plot }) => plot.root),
    );
    const head = element('div', { class: 'charts-head' }, element('h2', {}, 'Traffic'), this.bar, this.now);
    root.replaceChildren(element('div', { class: 'charts' }, head, this.grid, this.legend, this.table));
    this.sizes = new ResizeObserver(() => this.plots.forEach(({ plot }) => plot.resize()));
    this.sizes.observe(this.grid);
    this.scheme = matchMedia('(prefers-color-scheme: dark)');
    this.onTheme = () => {
      this.color.forget();
      for (const { plot } of this.plots) plot.redraw();
    };
    this.scheme.addEventListener('change', this.onTheme);
    window.addEventListener('themechange', this.onTheme);
    this.feed = new ChartsFeed((problem) => {
      this.#problem = problem;
      this.#draw();
    });
    this.#draw();
    this.feed.poll();
  }

  /** @param {readonly ChartEvent[] | null} events */
  setMarks(events) {
    this.#marks = (events ?? []).flatMap(({ time, kind, text }) =>
      isMarked(kind) ? [{ seconds: Date.parse(time) / 1000, kind, text }] : [],
    );
    this.#draw();
  }

  /** @param {Scope} [scope] */
  select({ node, backend } = {}) {
    const { scope } = this.feed;
    if (node === scope.node && backend === scope.backend) return;
    this.#split = 'total';
    this.#at = null;
    this.feed.select({ node, backend });
    this.#draw();
  }

  destroy() {
    this.feed.close();
    this.sizes.disconnect();
    this.scheme.removeEventListener('change', this.onTheme);
    window.removeEventListener('themechange', this.onTheme);
    for (const { plot } of this.plots) plot.destroy();
    this.root.replaceChildren();
  }

  /** Applies a selection made in the charts and notifies the page. @param {Scope} scope */
  #choose(scope) {
    this.select(scope);
    this.options.onSelect?.(scope);
  }

  /** @param {number | null} index */
  #point(index) {
    this.#at = index === null ? null : (this.feed.traffic.times[index] ?? null);
    for (const { plot } of this.plots) plot.pointAt(index);
    this.#updateReadout();
  }

  /** @param {Figure} figure */
  #selectFigure(figure) {
    this.#figure = figure;
    this.#updateReadout();
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const { times, from: first } = this.feed.traffic;
    const last = times.length - 1;
    const at = this.#index();
    /** @type {Record<string, number | null>} */
    const moves = {
      ArrowLeft: at - 1,
      ArrowRight: at + 1,
      PageUp: at - MINUTE_STEPS,
      PageDown: at + MINUTE_STEPS,
      Home: first,
      End: last,
      Escape: null,
    };
    const next = moves[event.key];
    if (next === undefined || last < 0 || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    this.#point(next === null ? null : Math.min(last, Math.max(first, next)));
  }

  /** Returns the index of the sample at the cursor. */
  #index() {
    const { times } = this.feed.traffic;
    const found = this.#at === null ? -1 : times.indexOf(this.#at);
    return found === -1 ? times.length - 1 : found;
  }

  #groups() {
    const { nodes, backends, others } = this.feed.traffic;
    const { named: shownNodes, rest } = busiest(nodes, this.#colors.nodes.keys);
    const groups = {
      nodes: [...shownNodes, ...(rest === null ? [] : [rest])],
      backends: [...backends.values(), ...others.values()],
    };
    for (const name of /** @type {const} */ (['nodes', 'backends']))
      this.#colors[name].keep(groups[name].map(({ key }) => key).filter((key) => key !== 'others'));
    return groups;
  }

  #draw() {
    const { traffic, scope } = this.feed;
    const groups = this.#groups();
    const [total] = traffic.total.values();
    for (const item of this.plots) {
      const grouping = 'of' in item ? item.of : this.#split;
      const lines =
        grouping === 'total'
          ? totalLines(item, total)
          : groups[grouping]
              // The "others" sum would dwarf the individual lines, so only share charts include it.
              .filter(({ key }) => 'of' in item || key !== 'others')
              .map((line) => ({ color: this.#colorOf(grouping, line), values: line[item.figure] }));
      // Hide a share chart if a single node or backend is selected, because it would always show 100%.
      item.plot.root.hidden =
        grouping !== 'total' && 'of' in item && scope[grouping === 'nodes' ? 'node' : 'backend'] !== undefined;
      item.plot.draw({ times: traffic.times, from: traffic.from, lines, marks: this.#marks });
    }
    // New samples have shifted the time axis, so reposition the cursor.
    if (this.#at !== null) for (const { plot } of this.plots) plot.pointAt(this.#index());
    this.#showChoice();
    this.#updateReadout();
  }

  /** @param {'nodes' | 'backends'} grouping @param {Line} line */
  #colorOf(grouping, line) {
    return `--charts-${this.#colors[grouping].of(line.key)}`;
  }

  #showChoice() {
    const { node, backend } = this.feed.scope;
    const chosen = [node, backend].filter((item) => item !== undefined).join(' → ');
    const isOpen = !this.table.hidden;
    showOne(this.bar, [chosen, this.#split, isOpen], () => {
      const splits = Object.entries(SPLITS).map(([name, title]) => {
        const pressed = { 'aria-pressed': String(name === this.#split) };
        return button(title, () => this.#splitBy(/** @type {keyof typeof SPLITS} */ (name)), pressed);
      });
      return element(
        'div',
        {},
        chosen !== '' && button(`${chosen} ✕`, () => this.#choose({}), { title: 'Show the whole cluster' }),
        element('span', { class: 'charts-splits', role: 'group', 'aria-label': 'Lines' }, ...splits),
        button('Table', () => this.#toggleTable(), { 'aria-expanded': String(isOpen) }),
      );
    });
  }

  /** @param {keyof typeof SPLITS} split */
  #splitBy(split) {
    this.#split = split;
    this.#draw();
  }

  #toggleTable() {
    this.table.hidden = !this.table.hidden;
    this.#draw();
  }

  /** Updates everything that depends on the cursor: caption, values, legend and table. */
  #updateReadout() {
    const { traffic, scope } = this.feed;
    const [total] = traffic.total.values();
    const index = this.#index();
    const seconds = traffic.times[index];
    if (total === undefined || seconds === undefined) {
      this.now.textContent = this.#problem === '' ? 'Waiting for the first samples …' : `No data: ${this.#problem}`;
      return;
    }
    const near = this.#marks.filter((mark) => Math.abs(mark.seconds - seconds) * 1000 <= traffic.stepMs * NEAR_STEPS);
    const words = [timeText(seconds), ...(this.#at === null ? [] : near.map(({ text }) => text))];
    if (this.#problem !== '') words.push(`no new data: ${this.#problem}`);
    this.now.textContent = words.join(' · ');
    for (const item of this.plots) {
      if ('of' in item) continue;
      const value = valueText(total, item.figure, index);
      if (!('more' in item)) item.plot.value.textContent = value;
      else if (this.#split !== 'total') item.plot.value.textContent = `p99 ${value}`;
      else
        item.plot.value.replaceChildren(
          swatch(2),
          `p50 ${valueText(total, item.more, index)} `,
          swatch(1),
          `p99 ${value}`,
        );
    }
    const groups = this.#groups();
    /** @param {'nodes' | 'backends'} grouping @returns {Entry[]} */
    const entries = (grouping) =>
      groups[grouping].map((line) => {
        const slot = this.#colors[grouping].of(line.key);
        if (line.key === 'others') return { line, slot };
        return grouping === 'nodes' ? { line, slot, node: line.key } : { line, slot, backend: line.key };
      });
    const shown = [
      { title: 'Nodes', entries: entries('nodes') },
      { title: 'Backends', entries: entries('backends') },
    ].filter((group) => group.entries.length > 0);
    const onChoose = (/** @type {Entry} */ { node, backend }) =>
      this.#choose({ ...scope, ...(node === undefined ? { backend } : { node }) });
    showLegend(this.legend, shown, { figure: this.#figure, index, onChoose });
    const all = [{ line: total, slot: 0 }, ...shown.flatMap((group) => group.entries)];
    if (!this.table.hidden) showTable(this.table, all, { index, seconds });
  }
}

/** @param {{ figure: Figure, more?: Figure }} plot @param {Line | undefined} total */
function totalLines({ figure, more }, total) {
  if (total === undefined) return [];
  const line = { color: figure === 'errors' ? '--bad' : '--charts-1', values: total[figure] };
  return more === undefined ? [line] : [line, { color: '--charts-2', values: total[more] }];
}

/** @param {HTMLElement} element @param {Options} [options] */
export function mountCharts(element, options = {}) {
  return new Charts(element, options);
}
