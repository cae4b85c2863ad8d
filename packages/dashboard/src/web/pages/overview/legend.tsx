/** The legend and the table of the charts. Both show the values at the cursor, and select a node or a backend. */
import { useEffect } from 'preact/hooks';
import { setParameters } from '../../shell/location.ts';
import { clock } from '../../ui/format.ts';
import { type Column, Table } from '../../ui/table.tsx';
import { type Figure, valueAt } from './history.ts';
import { FIGURES, type Group, type Style, type StyledLine, valueText } from './plots.ts';
import type { View } from './view.ts';

const GROUP_TITLES: Readonly<Record<Group, string>> = { nodes: 'Nodes', backends: 'Backends' };
const TABLE_FIGURES: readonly Figure[] = ['requests', 'errors', 'p50Ms', 'p99Ms', 'connections', 'share'];

export function LineSwatch({ color, repeat }: Style) {
  const pattern = repeat === 0 ? '' : `chart-stripes-${repeat % 2 === 1 ? 'vertical' : 'horizontal'}`;
  return <span class={`swatch ${pattern}`} aria-hidden="true" style={{ backgroundColor: color }} />;
}

function LineName({ line, view, value }: { line: StyledLine; view: View; value?: string }) {
  const { key, label, group, error } = line;
  const [highlight, reset] = [() => view.highlight(key), () => view.highlight(null)];
  // A button that is removed, for example with its dialog, reports neither the loss of the pointer nor of the focus.
  useEffect(() => reset, []);
  const content = (
    <>
      <LineSwatch color={line.color} repeat={line.repeat} />
      {label}{' '}
      <span class="num">
        {value} {error !== null && <small class="warn">{error}</small>}
      </span>
    </>
  );
  if (group === null) return <span class="chart-key">{content}</span>;
  return (
    <button
      type="button"
      class="chart-key"
      data-line={key}
      title={`Show only ${label}`}
      onClick={() => setParameters({ [group === 'nodes' ? 'node' : 'backend']: key })}
      onPointerEnter={highlight}
      onPointerLeave={reset}
      onFocus={({ currentTarget }) => currentTarget.matches(':focus-visible') && highlight()}
      onBlur={reset}
    >
      {content}
    </button>
  );
}

const textAt = (line: StyledLine, figure: Figure, { span, timeMs }: View): string =>
  valueText(figure, valueAt(line[figure], span, timeMs));

export function Legend({ view, figure }: { view: View; figure: Figure }) {
  const row = (group: Group) => (
    <div class="chart-keys" role="group" aria-label={GROUP_TITLES[group]}>
      <small>{`${GROUP_TITLES[group]}, ${FIGURES[figure].title.toLowerCase()}`}</small>
      <div>
        {view.lines[group].length === 0 && <span class="chart-key quiet">No traffic yet</span>}
        {view.lines[group].map((line) => (
          <LineName key={line.key} line={line} view={view} value={textAt(line, figure, view)} />
        ))}
      </div>
    </div>
  );
  return (
    <div class="chart-legend">
      {row('nodes')}
      {row('backends')}
    </div>
  );
}

/** Lists all figures of the total and of the lines in `groups`. */
export function ValuesTable({ view, groups }: { view: View; groups: readonly Group[] }) {
  const columns: Column<StyledLine>[] = [
    { id: 'line', title: `At ${clock(view.timeMs)}`, cell: (line) => <LineName line={line} view={view} /> },
    ...TABLE_FIGURES.map((figure) => ({
      id: figure,
      title: FIGURES[figure].title,
      numeric: true,
      cell: (line: StyledLine) => textAt(line, figure, view),
    })),
  ];
  const rows = [view.lines.total, ...groups.flatMap((group) => view.lines[group])];
  return (
    <div class="chart-table">
      <Table label="Traffic at the cursor" columns={columns} rows={rows} rowKey={({ label }) => label} />
    </div>
  );
}
