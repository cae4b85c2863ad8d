/** The map in columns: buttons over an SVG with the edges. It is one tab stop, and the arrow keys move inside it. */
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { percent } from '../../ui/format.ts';
import { BoxButton, type ViewProps } from './box.tsx';
import type { Edge } from './edges.ts';
import { boxAfterKey, type Layout, layOut, middleOf } from './layout.ts';
import type { Model } from './model.ts';

const EDGE_MIN_PX = 1.5;
const EDGE_MAX_PX = 11;
/** The rate that gets the widest edge while the cluster is nearly idle. */
const FULL_RATE_MIN = 5;
/** Where the share of a split is written, as the parameter of its Bézier curve. */
const LABEL_POSITION = 0.55;

/** An edge runs straight up to the last gap before its target, so that it does not cross the filters of other routes. */
function curveOf({ from, to }: Edge, { places, columns }: Layout) {
  const [source, target] = [places.get(from), places.get(to)];
  const at = columns.findIndex(({ name }) => name === to.column);
  const [before, column] = [columns[at - 1], columns[at]];
  const start = (source?.left ?? 0) + (source?.width ?? 0);
  const [x0, x1] = [(before?.left ?? 0) + (before?.width ?? 0), column?.left ?? 0];
  const [y0, y1] = [middleOf(source), middleOf(target)];
  const bend = (x0 + x1) / 2;
  const t = LABEL_POSITION;
  return {
    path: `M${start} ${y0}H${x0}C${bend} ${y0} ${bend} ${y1} ${x1} ${y1}H${target?.left ?? x1}`,
    label: {
      left: (1 - t) ** 3 * x0 + 3 * (1 - t) * t * bend + t ** 3 * x1,
      top: y0 + (y1 - y0) * (3 * t ** 2 - 2 * t ** 3),
    },
  };
}

function Edges({ model: { edges, lit }, layout }: { model: Model; layout: Layout }) {
  const fullRate = edges.reduce((most, { requests }) => Math.max(most, requests), FULL_RATE_MIN);
  // The square root keeps small rates visible beside large ones.
  const widthOf = (perSecond: number): string =>
    Math.max(EDGE_MIN_PX, EDGE_MAX_PX * Math.sqrt(Math.min(1, perSecond / fullRate))).toFixed(1);
  const drawn = edges.map((edge) => {
    const { from, to, requests } = edge;
    const isBroken = to.type === 'part' && to.reading.tone === 'bad';
    const emphasis = lit === null ? '' : lit.has(from) && lit.has(to) ? 'map-lit' : 'map-dim';
    const state = isBroken ? 'map-broken' : requests > 0 ? 'map-busy' : '';
    return { ...edge, ...curveOf(edge, layout), key: `${from.id} ${to.id}`, emphasis, state };
  });
  return (
    <div aria-hidden="true">
      <svg height={layout.height}>
        {drawn.map(({ key, path, emphasis, state, requests, errors }) => (
          <g key={key} class={`map-edge ${state} ${emphasis}`} data-id={key}>
            <path d={path} stroke-width={widthOf(requests)} />
            {errors > 0 && <path class="map-errors" d={path} stroke-width={widthOf(errors / 2)} />}
          </g>
        ))}
      </svg>
      {drawn.map(
        ({ key, share, label, emphasis }) =>
          share !== null &&
          emphasis !== 'map-dim' && (
            <span key={key} class="map-share" style={{ left: `${label.left}px`, top: `${label.top}px` }}>
              {percent(share).replace('.0', '')}
            </span>
          ),
      )}
    </div>
  );
}

export function Diagram({ widthPx, ...view }: ViewProps & { widthPx: number }) {
  const { model, marks } = view;
  const { boxes, edges, selected, lit } = model;
  const layout = useMemo(() => layOut(boxes, edges, widthPx), [boxes, edges, widthPx]);
  const canvas = useRef<HTMLDivElement>(null);
  const buttonOf = (id = '') => canvas.current?.querySelector<HTMLElement>(`button[data-id="${CSS.escape(id)}"]`);

  const [cursorId, setCursorId] = useState('');
  const targetId = selected?.id ?? marks?.routeId;
  const find = (id: string | undefined) => boxes.find((box) => box.id === id);
  const cursor = find(cursorId) ?? find(targetId) ?? boxes[0];
  useLayoutEffect(() => buttonOf(targetId)?.scrollIntoView({ block: 'nearest' }), [targetId]);
  // If an update removes the focused box, the focus stays in the map.
  const hadFocus = canvas.current?.contains(document.activeElement) === true;
  useLayoutEffect(() => {
    if (hadFocus && document.activeElement === document.body) buttonOf(cursor?.id)?.focus({ preventScroll: true });
  });

  const boxOf = ({ target }: Event) => find(target instanceof HTMLElement ? target.dataset['id'] : undefined);
  const onKeyDown = (event: KeyboardEvent): void => {
    const box = boxOf(event);
    if (box === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    const next = boxAfterKey(event.key, box, { places: layout.places, edges, lit });
    if (next === undefined) return;
    event.preventDefault();
    buttonOf(next.id)?.focus();
  };
  return (
    <div
      class="map-canvas"
      ref={canvas}
      style={{ height: `${layout.height}px` }}
      onKeyDown={onKeyDown}
      onFocusIn={(event) => setCursorId(boxOf(event)?.id ?? '')}
    >
      <Edges model={model} layout={layout} />
      {layout.columns.map(({ name, title, left }) => (
        <div key={name} role="group" aria-label={title} aria-describedby="map-keys">
          <span class="map-heading" aria-hidden="true" style={{ left: `${left}px` }}>
            {title}
          </span>
          {Array.from(layout.places)
            .filter(([box]) => box.column === name)
            .map(([box, { left: x, top, width, height }]) => (
              <BoxButton
                key={box.id}
                {...view}
                box={box}
                tabIndex={box === cursor ? 0 : -1}
                style={{ left: `${x}px`, top: `${top}px`, width: `${width}px`, height: `${height}px` }}
              />
            ))}
        </div>
      ))}
    </div>
  );
}

export const Legend = () => (
  <p class="hint map-legend">
    <span class="map-key-busy">Traffic, wider with more</span>
    <span class="map-key-errors">Errors</span>
    <span class="map-key-idle">Idle</span>
    <span id="map-keys">Arrow keys follow the lines, Enter selects, and Escape clears the selection.</span>
  </p>
);
