// @ts-check
/** A single chart: a title with the current value, lines or stacked areas, and event markers. */
import { element } from './dom.js';
import { timeText } from './charts-format.js';
import uPlot from './uplot.js';

const HEIGHT_PX = 104;
/** Time labels are centered on their tick, so a tick at the right edge needs room for half a label. */
const RIGHT_PADDING_PX = 18;
/** Event markers are translucent, so that the lines behind them stay readable. */
const MARK_ALPHA = 0.6;
const FONT = '11px system-ui, sans-serif';
const DASHES = { leader: [], node: [], backend: [4, 2], drain: [2, 2], config: [1, 3], steering: [4, 2], quorum: [] };

/** @typedef {{ seconds: number, kind: keyof typeof DASHES, text: string }} Mark */
/** @typedef {{ color: string, values: (number | null)[] }} Drawn `color` is the name of a CSS variable */
/**
 * @typedef {{ times: number[], from: number, lines: Drawn[], marks: Mark[] }} Content `from` is the index of the first
 *   visible sample
 */

/** Resolves CSS color variables with a probe element, because a canvas cannot. @param {Element} container */
export function colorReader(container) {
  /** @type {Map<string, string>} */
  const known = new Map();
  return {
    /** @param {string} name */
    of(name) {
      const found = known.get(name);
      if (found !== undefined) return found;
      const probe = element('i', { hidden: true });
      probe.style.color = `var(${name})`;
      container.append(probe);
      const color = getComputedStyle(probe).color;
      probe.remove();
      known.set(name, color);
      return color;
    },
    forget: () => known.clear(),
  };
}

/** Stacks the lines, leaving a gap if all values are unknown. @param {Drawn[]} lines @returns {Drawn[]} */
function stacked(lines) {
  const count = lines[0]?.values.length ?? 0;
  const isKnown = Array.from({ length: count }, (_, at) => lines.some(({ values }) => (values[at] ?? null) !== null));
  /** @type {number[]} */
  const height = Array.from({ length: count }, () => 0);
  const layers = lines.map(({ color, values }) => ({
    color,
    values: isKnown.map((known, at) => {
      height[at] = (height[at] ?? 0) + (values[at] ?? 0);
      return known ? (height[at] ?? 0) : null;
    }),
  }));
  // Draw the highest layer first, so that the lower ones are painted over it.
  return layers.reverse();
}

export class Plot {
  /**
   * @param {{ title: string, format: (value: number) => string, isShare?: boolean, colors: ReturnType<typeof
   *   colorReader>,
   *   onPoint: (index: number | null) => void, onEnter: () => void }} options
   */
  constructor(options) {
    this.options = options;
    this.value = element('span', { class: 'num' });
    this.container = element('div', {
      class: 'charts-canvas',
      'aria-hidden': 'true',
      onpointerenter: options.onEnter,
      onpointermove: (/** @type {PointerEvent} */ event) => this.#moved(event),
      onpointerleave: () => options.onPoint(null),
    });
    const caption = element('figcaption', {}, element('span', {}, options.title), this.value);
    this.root = element('figure', { class: 'charts-plot panel' }, caption, this.container);
    /** @type {uPlot | null} */
    this.chart = null;
    this.drawn = '';
    /** @type {Content} */
    this.content = { times: [], from: 0, lines: [], marks: [] };
  }

  /** @param {PointerEvent} event */
  #moved({ clientX }) {
    if (this.chart === null || this.content.times.length === 0) return;
    const { left, width } = this.chart.over.getBoundingClientRect();
    this.options.onPoint(this.chart.posToIdx(Math.min(width, Math.max(0, clientX - left))));
  }

  /** @param {Content} content */
  draw(content) {
    const lines = this.options.isShare === true ? stacked(content.lines) : content.lines;
    this.content = { ...content, lines };
    const data = /** @type {uPlot.AlignedData} */ ([content.times, ...lines.map(({ values }) => values)]);
    // Colors are resolved on every draw, so the chart is rebuilt only if the set of lines changes.
    const drawn = lines.map(({ color }) => color).join();
    if (this.chart !== null && drawn === this.drawn) return this.chart.setData(data);
    this.drawn = drawn;
    this.chart?.destroy();
    this.chart = new uPlot(this.#settings(lines), data, this.container);
  }

  resize() {
    const width = this.container.clientWidth;
    if (this.chart !== null && width > 0 && width !== this.chart.width)
      this.chart.setSize({ width, height: HEIGHT_PX });
  }

  redraw() {
    this.chart?.redraw(false, true);
  }

  /** Moves the cursor to a sample, or hides it if `index` is null. @param {number | null} index */
  pointAt(index) {
    const seconds = index === null ? undefined : this.content.times[index];
    const away = { left: -10, top: -10 };
    this.chart?.setCursor(seconds === undefined ? away : { left: this.chart.valToPos(seconds, 'x'), top: 0 });
  }

  destroy() {
    this.chart?.destroy();
    this.chart = null;
  }

  /** @param {Drawn[]} lines @returns {uPlot.Options} */
  #settings(lines) {
    const { colors, format, isShare = false } = this.options;
    const axis = { font: FONT, stroke: () => colors.of('--quiet'), ticks: { show: false }, gap: 4 };
    return {
      width: Math.max(this.container.clientWidth, 120),
      height: HEIGHT_PX,
      padding: [6, RIGHT_PADDING_PX, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, points: { size: isShare ? 0 : 6 } },
      scales: {
        x: { range: (chart) => [chart.data[0][this.content.from] ?? 0, chart.data[0].at(-1) ?? 1] },
        y: { range: (_chart, _min, max) => [0, isShare || !(max > 0) ? 1 : max * 1.08] },
      },
      axes: [
        {
          ...axis,
          size: 18,
          space: 64,
          // Tick intervals in seconds. Labels show whole minutes.
          incrs: [60, 120, 300],
          grid: { show: false },
          values: (_, splits) => splits.map((at) => timeText(at).slice(0, 5)),
        },
        {
          ...axis,
          size: 44,
          space: 26,
          grid: { stroke: () => colors.of('--line'), width: 1 },
          values: (_, splits) => splits.map(format),
        },
      ],
      series: [
        {},
        ...lines.map(({ color }) => ({
          stroke: () => colors.of(isShare ? '--panel' : color),
          width: isShare ? 1 : 1.5,
          points: { show: false },
          ...(isShare ? { fill: () => colors.of(color) } : {}),
        })),
      ],
      hooks: { draw: [(chart) => this.#drawMarks(chart)] },
    };
  }

  /** @param {uPlot} chart */
  #drawMarks(chart) {
    const { ctx, bbox } = chart;
    const { times, from, marks } = this.content;
    const [first = 0, last = 0] = [times[from], times.at(-1)];
    ctx.save();
    ctx.lineWidth = uPlot.pxRatio;
    ctx.strokeStyle = ctx.fillStyle = this.options.colors.of('--ink');
    ctx.globalAlpha = MARK_ALPHA;
    for (const { seconds, kind } of marks) {
      if (seconds < first || seconds > last) continue;
      const x = Math.round(chart.valToPos(seconds, 'x', true)) + 0.5;
      const flag = 3.5 * uPlot.pxRatio;
      ctx.setLineDash(DASHES[kind].map((length) => length * uPlot.pxRatio));
      ctx.beginPath();
      ctx.moveTo(x, bbox.top);
      ctx.lineTo(x, bbox.top + bbox.height);
      ctx.stroke();
      ctx.beginPath();
      ctx.moveTo(x - flag, bbox.top - flag);
      ctx.lineTo(x + flag, bbox.top - flag);
      ctx.lineTo(x, bbox.top + flag);
      ctx.fill();
    }
    ctx.restore();
  }
}

/** @param {string} kind @returns {kind is keyof typeof DASHES} */
export const isMarked = (kind) => kind in DASHES;
