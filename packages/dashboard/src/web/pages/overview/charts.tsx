/** The traffic of the last 15 minutes for the cluster, a node or a backend. The charts share their colors and cursor. */
import { useMemo, useRef, useState } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { withBackendNames } from '../../cluster/backend-names.ts';
import { backendColor, colorOf } from '../../cluster/colors.tsx';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { clock } from '../../ui/format.ts';
import { Notice } from '../../ui/page.tsx';
import { Chart } from './chart.tsx';
import { type Scope, useFeed } from './feed.ts';
import { busiest, type Figure, type History, type Line, namedKeys, nearestStep, spanOf } from './history.ts';
import { Legend, ValuesTable } from './legend.tsx';
import type { MarkedEvent } from './marks.ts';
import { type Group, type Plot, PLOTS, styled, type StyledLines } from './plots.ts';
import type { View } from './view.ts';

const GROUPS: readonly Group[] = ['nodes', 'backends'];
const SPLITS = { '': 'Total', nodes: 'By node', backends: 'By backend' };
/** Changes of sticky sessions are frequent and do not explain the traffic. */
const MARKED_KINDS = ['backend', 'config', 'discovery', 'drain', 'leader', 'node', 'quorum', 'steering'];
const EVENTS_MAX_COUNT = 1000;
/** The start of the requested events is rounded to this, so that the URL and its ETag stay valid for a while. */
const EVENTS_ROUNDING_MS = 300_000;
const NO_EVENTS: readonly MarkedEvent[] = [];

const scopeOf = (): Scope => ({ node: parameter('node'), backend: parameter('backend') });
const splitOf = (): Group | null => GROUPS.find((group) => group === parameter('lines')) ?? null;

/** The total of a selected backend or node has that one's color. */
function totalColor({ node, backend }: Scope): string {
  const [pool = '', id] = backend.split('/');
  if (id !== undefined) return backendColor(pool, id);
  return node === '' ? 'var(--accent)' : colorOf('nodes', node);
}

function styledLines(history: History, shownNodes: readonly string[], scope: Scope): StyledLines {
  const style = (lines: readonly Line[], group: Group) =>
    styled(lines, group, (key) => colorOf(group, key, namedKeys(lines)));
  return {
    nodes: style(busiest(history.nodes, shownNodes), 'nodes'),
    backends: style(history.backends, 'backends'),
    total: { ...history.total, label: 'Total', group: null, color: totalColor(scope), repeat: 0 },
  };
}

function useView(history: History): View {
  const { node, backend } = scopeOf();
  const span = useMemo(() => spanOf(history), [history]);
  const shownNodes = useRef<readonly string[]>([]);
  const lines = useMemo(() => styledLines(history, shownNodes.current, { node, backend }), [history, node, backend]);
  shownNodes.current = namedKeys(lines.nodes);
  const since = span.firstMs - (span.firstMs % EVENTS_ROUNDING_MS);
  const query = { ...LOCAL, kind: MARKED_KINDS, since, limit: EVENTS_MAX_COUNT };
  const events = usePoll('GET /v1/events', { query, keepPrevious: true }).data?.items ?? NO_EVENTS;
  const [cursorMs, setCursorMs] = useState<number | null>(null);
  const [highlighted, highlight] = useState<string | null>(null);
  return {
    span,
    lines,
    split: splitOf(),
    events,
    timeMs: nearestStep(span, cursorMs ?? span.lastMs),
    hasCursor: cursorMs !== null,
    point: (timeMs) => setCursorMs(timeMs === null ? null : nearestStep(span, timeMs)),
    highlighted,
    highlight,
  };
}

function ScopeButton() {
  const selected = Object.values(scopeOf()).filter(Boolean).join(' → ');
  const clear = ({ currentTarget }: { currentTarget: HTMLElement }) => {
    // This button disappears, so the focus moves to the next control.
    currentTarget.closest('dialog, section')?.querySelector<HTMLElement>('[aria-pressed], [role="slider"]')?.focus();
    setParameters({ node: '', backend: '' });
  };
  if (selected === '') return null;
  return (
    <button type="button" class="chart-scope" title="Show the whole cluster" onClick={clear}>
      {withBackendNames(selected)} ✕
    </button>
  );
}

const SplitButtons = () => (
  <span class="chart-splits" role="group" aria-label="Lines">
    {Object.entries(SPLITS).map(([lines, title]) => (
      <button type="button" aria-pressed={lines === (splitOf() ?? '')} onClick={() => setParameters({ lines })}>
        {title}
      </button>
    ))}
  </span>
);

function Header({ timeMs }: { timeMs?: number }) {
  const hasTable = parameter('table') !== '';
  return (
    <div class="bar chart-bar">
      <h2>Traffic</h2>
      <ScopeButton />
      <SplitButtons />
      <button type="button" aria-pressed={hasTable} onClick={() => setParameters({ table: hasTable ? '' : 'on' })}>
        Table
      </button>
      {timeMs !== undefined && <span class="at-end num quiet">{clock(timeMs)}</span>}
    </div>
  );
}

const Outdated = ({ problem }: { problem: string | null }) =>
  problem === null ? null : <Notice tone="warn">There are no new samples. {problem}</Notice>;

function EnlargedChart({ plot, view, problem }: { plot: Plot; view: View; problem: string | null }) {
  const group = plot.stacks ?? view.split;
  return (
    <Dialog wide title={plot.title} onClose={() => setParameters({ chart: '' })}>
      <div class="bar chart-bar">
        <ScopeButton />
        {plot.stacks === undefined && <SplitButtons />}
        <small>The arrow keys move through time.</small>
      </div>
      <Outdated problem={problem} />
      <Chart plot={plot} view={view} isEnlarged isTabStop />
      <ValuesTable view={view} groups={group === null ? [] : [group]} />
    </Dialog>
  );
}

function LoadedCharts({ history, problem }: { history: History; problem: string | null }) {
  const view = useView(history);
  const [legendFigure, setLegendFigure] = useState<Figure>('share');
  const { node, backend } = scopeOf();
  // The share of a selected node or backend is always 100 %.
  const plots = PLOTS.filter(({ stacks }) => stacks === undefined || (stacks === 'nodes' ? node : backend) === '');
  const enlarged = PLOTS.find(({ id }) => id === parameter('chart'));
  return (
    <>
      <Header timeMs={view.timeMs} />
      <Outdated problem={problem} />
      <div class="chart-grid">
        {plots.map((plot, index) => (
          <Chart
            key={plot.id}
            plot={plot}
            view={view}
            isTabStop={index === 0}
            onEnter={() => setLegendFigure(plot.figure)}
          />
        ))}
      </div>
      <p class="hint chart-marks-hint">
        A circle below a chart marks an <a href={href('events')}>event</a>, such as a change or a backend that went
        down. A number counts several events. Point at a circle to read them.
      </p>
      {parameter('table') === '' ? (
        <Legend view={view} figure={legendFigure} />
      ) : (
        <ValuesTable view={view} groups={GROUPS} />
      )}
      {enlarged !== undefined && <EnlargedChart key={enlarged.id} plot={enlarged} view={view} problem={problem} />}
    </>
  );
}

export function Charts() {
  const { history, problem } = useFeed(scopeOf());
  if (history !== null)
    return (
      <section id="charts">
        <LoadedCharts history={history} problem={problem} />
      </section>
    );
  return (
    <section id="charts">
      <Header />
      {problem === null ? (
        <p class="hint loading chart-placeholder">Loading …</p>
      ) : (
        <Notice tone="bad">The charts could not be loaded. {problem}</Notice>
      )}
    </section>
  );
}
