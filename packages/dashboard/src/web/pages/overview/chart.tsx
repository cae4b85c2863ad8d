/** One chart: its title and current value, the lines, a cursor for mouse and keyboard, and the marks of events. */
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { setParameters } from '../../shell/location.ts';
import { clock } from '../../ui/format.ts';
import type { ChartCanvas, Drawing } from './canvas.ts';
import { positionOf, valueAt } from './history.ts';
import { LineSwatch } from './legend.tsx';
import { type Plot, type Trace, tracesOf, valueText } from './plots.ts';
import { Strip } from './strip.tsx';
import type { View } from './view.ts';

const MINUTE_MS = 60_000;

function Canvas({ figure, span, traces, highlighted }: Drawing) {
  const element = useRef<HTMLDivElement>(null);
  const [library, setLibrary] = useState<{ ChartCanvas: typeof ChartCanvas } | 'loading' | 'failed'>('loading');
  const canvas = useRef<ChartCanvas | null>(null);
  useEffect(() => {
    import('./canvas.ts').then(setLibrary, () => setLibrary('failed'));
  }, []);
  useLayoutEffect(() => {
    if (typeof library === 'string' || element.current === null) return undefined;
    canvas.current = new library.ChartCanvas(element.current);
    return () => canvas.current?.destroy();
  }, [library]);
  useLayoutEffect(
    () => canvas.current?.draw({ figure, span, traces, highlighted }),
    [library, figure, span, traces, highlighted],
  );
  if (library === 'failed') return <p class="chart-canvas hint">The chart could not be loaded. Reload the page.</p>;
  return (
    <div ref={element} class={library === 'loading' ? 'chart-canvas loading' : 'chart-canvas'} aria-hidden="true" />
  );
}

interface CursorProps {
  readonly label: string;
  readonly view: View;
  /** The values at the cursor, for screen readers. */
  readonly values: string;
  readonly tabIndex: number;
  /** Undefined if the chart is already enlarged. */
  readonly onEnlarge: (() => void) | undefined;
}

/** Covers the plot area, and selects a time like a slider. */
function Cursor({ label, view, values, tabIndex, onEnlarge }: CursorProps) {
  const { span, timeMs, hasCursor, point } = view;
  const { firstMs, lastMs, stepMs } = span;
  const onPointer = ({ currentTarget, clientX }: PointerEvent & { currentTarget: HTMLElement }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    point(firstMs + ((clientX - left) / width) * (lastMs - firstMs));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const moves: Readonly<Record<string, number>> = {
      ArrowLeft: timeMs - stepMs,
      ArrowRight: timeMs + stepMs,
      PageUp: timeMs - MINUTE_MS,
      PageDown: timeMs + MINUTE_MS,
      Home: firstMs,
      End: lastMs,
    };
    const target = moves[event.key];
    if (event.key === 'Escape') point(null);
    if ((target === undefined && event.key !== 'Enter') || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    if (target === undefined) onEnlarge?.();
    else point(target);
  };
  return (
    <div
      class="chart-area"
      role="slider"
      aria-label={label}
      aria-valuemin={firstMs}
      aria-valuemax={lastMs}
      aria-valuenow={timeMs}
      aria-valuetext={`${clock(timeMs)}: ${values}`}
      tabIndex={tabIndex}
      autofocus={onEnlarge === undefined}
      onPointerDown={onPointer}
      onPointerMove={onPointer}
      // A finger leaves as soon as it is lifted, and a tap is the only way to read values with it.
      onPointerLeave={({ pointerType }) => pointerType === 'mouse' && point(null)}
      onPointerUp={({ pointerType, button }) => pointerType === 'mouse' && button === 0 && onEnlarge?.()}
      onBlur={() => point(null)}
      onKeyDown={onKeyDown}
    >
      {hasCursor && <div class="chart-cursor" style={{ left: positionOf(span, timeMs) }} />}
    </div>
  );
}

const EnlargeIcon = () => (
  <svg
    viewBox="0 0 12 12"
    width="12"
    height="12"
    fill="none"
    stroke="currentColor"
    stroke-width="1.3"
    aria-hidden="true"
  >
    <path d="M7 1h4v4M11 1 7 5M5 11H1V7M1 11l4-4" />
  </svg>
);

interface ChartProps {
  readonly plot: Plot;
  readonly view: View;
  readonly isEnlarged?: boolean;
  /** All charts share the cursor and the events, so only one of them needs stops for the Tab key. */
  readonly isTabStop: boolean;
  readonly onEnter?: () => void;
}

export function Chart({ plot, view, isEnlarged = false, isTabStop, onEnter }: ChartProps) {
  const { span, lines, split, timeMs, highlighted } = view;
  const traces = useMemo(() => tracesOf(plot, lines, split), [plot, lines, split]);
  const textOf = ({ values }: Pick<Trace, 'values'>) => valueText(plot.figure, valueAt(values, span, timeMs));
  const enlarge = isEnlarged ? undefined : () => setParameters({ chart: plot.id });
  const tabIndex = isTabStop ? 0 : -1;
  const isLatency = plot.figure === 'p99Ms';
  const total = `${isLatency ? 'p99 ' : ''}${textOf({ values: lines.total[plot.figure] })}`;
  const percentiles = () =>
    traces.map((trace) => (
      <span>
        <LineSwatch {...trace} />
        {`${trace.label} ${textOf(trace)}`}
      </span>
    ));
  return (
    <figure class={isEnlarged ? 'chart enlarged' : 'chart panel'} data-chart={plot.id} onPointerEnter={onEnter}>
      <figcaption>
        <span class="chart-title">{isEnlarged ? clock(timeMs) : plot.title}</span>
        {plot.stacks === undefined && (
          <strong class="chart-value num">{isLatency && split === null ? percentiles() : total}</strong>
        )}
        {!isEnlarged && (
          <button type="button" class="plain" aria-label={`Enlarge: ${plot.title}`} title="Enlarge" onClick={enlarge}>
            <EnlargeIcon />
          </button>
        )}
      </figcaption>
      <div class="chart-plot">
        <Canvas figure={plot.figure} span={span} traces={traces} highlighted={highlighted} />
        <Cursor
          label={`${plot.title}: time`}
          view={view}
          values={traces.map((trace) => `${trace.label} ${textOf(trace)}`).join(', ')}
          tabIndex={tabIndex}
          onEnlarge={enlarge}
        />
      </div>
      <Strip view={view} tabIndex={tabIndex} />
    </figure>
  );
}
