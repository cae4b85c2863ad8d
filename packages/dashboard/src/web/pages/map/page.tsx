/** The Map page: the paths of requests from addresses to backends, with their traffic and health. */
import type { Topology } from '@flotilla/shared/api';
import { useMemo, useRef } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { SelectedApp } from '../../cluster/selected-app.tsx';
import { useCluster, useRole } from '../../cluster/state.ts';
import { type TrafficIndex, useTopology, useTraffic } from '../../cluster/traffic.tsx';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { count, figure } from '../../ui/format.ts';
import { Empty, LoadState, MissingNodes, Notice, PageHeader, SearchField } from '../../ui/page.tsx';
import { useWidth } from '../../ui/use-width.ts';
import { resolveUrl } from '../explain/target.ts';
import { useExplanation, useVerdicts } from '../explain/use-explanation.ts';
import type { Box } from './boxes.ts';
import { Details } from './details.tsx';
import { Diagram, Legend } from './diagram.tsx';
import { buildGraph, type Graph, pathsThrough, type Steering } from './graph.ts';
import { isGrouping } from './grouping.ts';
import { buildModel, type Model, type TracedPath } from './model.ts';
import { search } from './narrowing.ts';
import { PathList } from './path-list.tsx';
import { portErrorsOf, readAll } from './readings.ts';
import { afterClick, NO_SELECTION, parseOpened, selectedId } from './selection.ts';
import { TracePanel } from './trace-panel.tsx';
import { trace } from './trace.ts';

/** Below this width the names in the columns would be cut off, so one path is shown at a time. */
const COLUMNS_MIN_PX = 880;
const NO_FILTERS = { q: '', show: '', only: '' };

function Toolbar() {
  return (
    <PageHeader title="Map">
      <SelectedApp />
      <input
        class="map-url"
        aria-label="Follow a URL"
        placeholder="Follow a URL: example.com/cart"
        inputMode="url"
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        value={parameter('url')}
        onInput={({ currentTarget }) => setParameters({ ...NO_SELECTION, url: currentTarget.value, via: '' })}
      />
      <SearchField label="Search the map" />
      <select
        aria-label="Grouping"
        value={isGrouping(parameter('group')) ? parameter('group') : ''}
        onChange={({ currentTarget }) => setParameters({ group: currentTarget.value, open: '' })}
      >
        <option value="">Group if needed</option>
        <option value="host">Group by host</option>
        <option value="domain">Group by domain</option>
        <option value="owner">Group by owner</option>
        <option value="none">No groups</option>
      </select>
      <label class="check">
        <input
          type="checkbox"
          checked={parameter('show') === 'problems'}
          onChange={({ currentTarget }) => setParameters({ show: currentTarget.checked ? 'problems' : '' })}
        />
        Problems only
      </label>
    </PageHeader>
  );
}

/** Each stage is computed again only if its own inputs have changed. The page itself is rendered every second. */
function useModel(graph: Graph, traffic: TrafficIndex, traced: TracedPath | null): Model {
  const { status, members, health } = useCluster();
  const verdicts = useVerdicts();
  const portErrors = portErrorsOf(status, members);
  const nodes = members.filter(({ witness }) => !witness).map(({ id, alive }) => ({ id, alive }));
  const hasQuorum = status.quorum;
  const problems = usePoll('GET /v1/problems').data?.items;
  const read = useMemo(
    () => readAll(graph, { traffic, health, portErrors, nodes, hasQuorum, problems: problems ?? [] }),
    [graph, traffic, verdicts, hasQuorum, problems, JSON.stringify([portErrors, nodes])],
  );
  const [query, group, open, show] = [parameter('q'), parameter('group'), parameter('open'), parameter('show')];
  const only = graph.byId.get(parameter('only'));
  const scopes = useMemo(() => [search(graph, query), only ? pathsThrough([only]) : null], [graph, query, only]);
  const selected = selectedId(parameter);
  const weights = useRef<Model['weights']>(new Map());
  const model = useMemo(
    () =>
      buildModel(graph, {
        read,
        scopes,
        traced,
        selectedId: selected,
        hasOnlyProblems: show === 'problems',
        grouping: isGrouping(group) ? group : 'auto',
        opened: parseOpened(open),
        previous: weights.current,
      }),
    [graph, read, scopes, traced, selected, show, group, open],
  );
  weights.current = model.weights;
  return model;
}

/** Shows what the filters hide, with a button that clears them. */
function Scope({ graph, model }: { graph: Graph; model: Model }) {
  const only = graph.byId.get(parameter('only'));
  const isSearching = parameter('q').trim() !== '';
  const showAll = (
    <button type="button" class="link" onClick={() => setParameters({ ...NO_FILTERS, open: '' })}>
      Show all
    </button>
  );
  if (model.boxes.length === 0)
    return isSearching ? (
      <Empty title="Nothing matches">
        The search covers addresses, hosts, paths, filters, pools, backends and owners. {showAll}
      </Empty>
    ) : (
      <Empty title="No problems">Nothing is down, fails requests or has a queue. {showAll}</Empty>
    );
  if (only === undefined && !isSearching && parameter('show') === '') return null;
  return (
    <p class="hint map-scope" role="status">
      {figure(model.routeCount)} of {count(graph.byKind.route.length, 'route')}
      {only !== undefined && <bdi>{` through ${only.subject.kind} ${only.title}`}</bdi>}. {showAll}
    </p>
  );
}

function LiveMap({ topology, steering }: { topology: Topology; steering: Steering | undefined }) {
  const traffic = useTraffic();
  const graph = useMemo(() => buildGraph(topology, steering), [topology, steering]);
  const url = parameter('url').trim();
  const resolution = url === '' ? null : resolveUrl(url, topology.listeners, parameter('via'));
  const state = useExplanation(resolution?.query ?? null, topology);
  const traced = useMemo(() => state.explained && trace(graph, state.explained), [graph, state.explained]);
  const model = useModel(graph, traffic, traced);
  const { element, widthPx } = useWidth();
  const isWide = widthPx >= COLUMNS_MIN_PX;

  const selected = selectedId(parameter);
  const onClick = (box: Box) => setParameters(afterClick(box, selected, parseOpened(parameter('open'))));
  const deselect = (): void => {
    if (document.activeElement?.closest('.map-details'))
      element.current?.querySelector<HTMLElement>(`button[data-id="${CSS.escape(selected)}"]`)?.focus();
    setParameters(NO_SELECTION);
  };
  const view = { model, marks: traced, onClick };
  const details = model.selected && (
    <Details box={model.selected} filterEvents={traffic.data?.filters ?? []} onClose={deselect} />
  );
  const isGone = selected !== '' && parameter('part') === '' && !graph.byId.has(selected);
  return (
    <div class={isWide ? 'map map-wide' : 'map'} ref={element}>
      <div class="map-top">
        <Toolbar />
        {resolution !== null && <TracePanel url={url} resolution={resolution} state={state} />}
      </div>
      {traffic.error !== null && <LoadState data={traffic.data} error={traffic.error} />}
      {isGone && (
        <Notice tone="warn">
          The selected {selected.slice(0, selected.indexOf(':'))} is not in the configuration.{' '}
          <button type="button" class="link" onClick={deselect}>
            Clear the selection
          </button>
        </Notice>
      )}
      <Scope graph={graph} model={model} />
      {widthPx > 0 && model.boxes.length > 0 && (
        <div onKeyDown={({ key }) => key === 'Escape' && deselect()}>
          {isWide ? <Diagram {...view} widthPx={widthPx} /> : <PathList {...view} details={details} />}
          {isWide && <Legend />}
          {isWide && details}
        </div>
      )}
      <MissingNodes nodes={traffic.data?.nodes} />
    </div>
  );
}

export function MapPage() {
  const topology = useTopology();
  const steering = usePoll('GET /v1/steering', { query: LOCAL });
  const mayEdit = useRole('admin');
  // Waiting for the addresses keeps their column from changing just after the map appears.
  const data = steering.data === undefined && steering.error === null ? undefined : topology.data;
  const isEmpty = data?.listeners.length === 0 && data.pools.length === 0;
  const isShown = data !== undefined && !isEmpty;
  return (
    <>
      {!isShown && (
        <PageHeader title="Map">
          <SelectedApp />
        </PageHeader>
      )}
      <LoadState data={data} error={topology.error} />
      {isEmpty && (
        <Empty title="Nothing to map yet">
          The map shows how requests travel from listeners through routes and pools to backends.{' '}
          {mayEdit && <a href={href('config')}>Add the first listener and pool.</a>}
        </Empty>
      )}
      {isShown && <LiveMap topology={data} steering={steering.data} />}
    </>
  );
}
