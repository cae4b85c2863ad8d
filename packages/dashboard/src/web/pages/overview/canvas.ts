/** Draws the lines and axes of one chart with uPlot. Only this module imports the library, and it is loaded on demand. */
import uPlot from 'uplot';
import { theme } from '../../shell/theme.ts';
import { type Figure, isolated, type Span, stacked } from './history.ts';
import { FIGURES, type Trace } from './plots.ts';

/** The margins of the plot area. charts.css aligns the cursor and the marks with the same values. */
const MARGIN_PX = { top: 8, right: 18, bottom: 18, left: 52 };
/** uPlot cannot lay out its axes in less. */
const WIDTH_MIN_PX = 120;
const FONT = '11px system-ui, sans-serif';
const SECOND_MS = 1000;
const TIME_TICKS_S = [60, 120, 300, 600];
/** Other intervals, such as 2.5, give ticks that the short formats would round. */
const VALUE_TICKS = Array.from({ length: 14 }, (_, power) =>
  [1, 2, 5].map((digit) => (digit * 10 ** power) / 1000),
).flat();
const HEADROOM_RATIO = 1.08;
const DASHES = [[], [6, 3], [2, 3], [8, 3, 2, 3]];
const DIMMED_ALPHA = 0.15;
const STRIPE_PX = 6;

const MINUTES = new Intl.DateTimeFormat('en-GB', { timeStyle: 'short' });
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export interface Drawing {
  readonly figure: Figure;
  readonly span: Span;
  readonly traces: readonly Trace[];
  /** The key of a line to emphasize. */
  readonly highlighted: string | null;
}

function tickText(figure: Figure, value: number): string {
  if (value === 0) return '0';
  return FIGURES[figure].format === FIGURES.requests.format ? COMPACT.format(value) : FIGURES[figure].format(value);
}

export class ChartCanvas {
  readonly #element: HTMLElement;
  readonly #sizes = new ResizeObserver(() => this.#chart?.setSize(this.#size()));
  readonly #systemTheme = matchMedia('(prefers-color-scheme: dark)');
  readonly #unsubscribe: () => void;
  #chart: uPlot | null = null;
  #drawing: Drawing | null = null;
  /** Describes the options of the current chart, which uPlot cannot change. */
  #signature = '';

  /** The element must have a size that does not depend on its content. Otherwise, the chart could never shrink. */
  constructor(element: HTMLElement) {
    this.#element = element;
    this.#sizes.observe(element);
    this.#systemTheme.addEventListener('change', this.#repaint);
    this.#unsubscribe = theme.subscribe(this.#repaint);
  }

  draw(drawing: Drawing): void {
    this.#drawing = drawing;
    const { figure, span, traces, highlighted } = drawing;
    const isStack = figure === 'share';
    // The highest layer of a stack is drawn first, and the lower ones are painted over it.
    const ordered = isStack ? traces.toReversed() : traces;
    const values = traces.map((trace) => trace.values);
    const count = (span.lastMs - span.firstMs) / span.stepMs + 1;
    const times = Array.from({ length: count }, (_, index) => (span.firstMs + index * span.stepMs) / SECOND_MS);
    const columns = (isStack ? stacked(values).reverse() : values).map((column) => column.slice(-count));
    const data: uPlot.AlignedData = [times, ...columns];
    const isDimmed = (key: string) => key !== highlighted && traces.some((trace) => trace.key === highlighted);
    const styles = ordered.map(({ key, color, repeat }) => ({ color, repeat, isDimmed: isDimmed(key) }));
    const signature = JSON.stringify([figure, styles]);
    if (this.#chart !== null && signature === this.#signature) return this.#chart.setData(data);
    this.#signature = signature;
    this.#chart?.destroy();
    const series = styles.map((style) => (isStack ? this.#area(style) : this.#line(style)));
    this.#chart = new uPlot(this.#options(figure, series), data, this.#element);
  }

  destroy(): void {
    this.#sizes.disconnect();
    this.#systemTheme.removeEventListener('change', this.#repaint);
    this.#unsubscribe();
    this.#chart?.destroy();
    this.#chart = null;
  }

  readonly #repaint = (): void => {
    this.#signature = '';
    if (this.#drawing !== null) this.draw(this.#drawing);
  };

  #size() {
    return { width: Math.max(this.#element.clientWidth, WIDTH_MIN_PX), height: this.#element.clientHeight };
  }

  /** Resolves variables and `light-dark()`, which a canvas does not understand. */
  #resolve(color: string): string {
    this.#element.style.color = color;
    return getComputedStyle(this.#element).color;
  }

  #line({ color, repeat, isDimmed }: TraceStyle): uPlot.Series {
    const stroke = this.#resolve(color);
    return {
      stroke,
      width: 1.5,
      alpha: isDimmed ? DIMMED_ALPHA : 1,
      dash: (DASHES[repeat % DASHES.length] ?? []).map((length) => length * devicePixelRatio),
      points: {
        show: false,
        size: 4,
        fill: stroke,
        filter: (chart, index) => isolated([...(chart.data[index] ?? [])]),
      },
    };
  }

  #area({ color, repeat, isDimmed }: TraceStyle): uPlot.Series {
    // Layers cover each other, so they cannot be translucent.
    const fill = this.#resolve(isDimmed ? `color-mix(in srgb, ${color} ${DIMMED_ALPHA * 100}%, var(--panel))` : color);
    const stroke = this.#resolve('var(--panel)');
    return {
      stroke,
      width: 1,
      fill: repeat === 0 ? fill : ({ ctx }) => ctx.createPattern(stripes(fill, stroke, repeat), 'repeat') ?? fill,
      points: { show: false, size: 6, fill, filter: (chart, index) => isolated([...(chart.data[index] ?? [])]) },
    };
  }

  #options(figure: Figure, series: readonly uPlot.Series[]): uPlot.Options {
    const axis = { font: FONT, stroke: this.#resolve('var(--quiet)'), ticks: { show: false }, gap: 4 };
    return {
      ...this.#size(),
      padding: [MARGIN_PX.top, MARGIN_PX.right, 0, 0],
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { time: false },
        y: { range: (_chart, _min, max) => [0, figure !== 'share' && max > 0 ? max * HEADROOM_RATIO : 1] },
      },
      axes: [
        {
          ...axis,
          size: MARGIN_PX.bottom,
          space: 56,
          incrs: TIME_TICKS_S,
          grid: { show: false },
          values: (_chart, ticks) => ticks.map((seconds) => MINUTES.format(seconds * SECOND_MS)),
        },
        {
          ...axis,
          size: MARGIN_PX.left,
          space: (chart) => Math.max(18, chart.height / 12),
          incrs: figure === 'connections' ? VALUE_TICKS.filter(Number.isInteger) : VALUE_TICKS,
          grid: { stroke: this.#resolve('var(--line)'), width: 1 },
          values: (_chart, ticks) => ticks.map((value) => tickText(figure, value)),
        },
      ],
      series: [{}, ...series],
    };
  }
}

type TraceStyle = Pick<Trace, 'color' | 'repeat'> & { readonly isDimmed: boolean };

/** Returns a tile with a vertical stripe for odd repeats, and a horizontal one for even ones. */
function stripes(color: string, background: string, repeat: number): OffscreenCanvas {
  const size = Math.round(STRIPE_PX * devicePixelRatio);
  const tile = new OffscreenCanvas(size, size);
  const context = tile.getContext('2d');
  if (context === null) return tile;
  context.fillStyle = color;
  context.fillRect(0, 0, size, size);
  context.fillStyle = background;
  if (repeat % 2 === 1) context.fillRect(0, 0, size / 3, size);
  else context.fillRect(0, 0, size, size / 3);
  return tile;
}
