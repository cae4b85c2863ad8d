/** Shows an explanation: how the request reaches a node, its route and filters, and the backends that it can get. */
import type { BackendCandidate, PoolExplanation, SiteChoice, SiteTargetStatus } from '@flotilla/shared/api';
import { backendName } from '../../cluster/backend-names.ts';
import { Swatch } from '../../cluster/colors.tsx';
import { TARGET_COLUMNS } from '../../cluster/site-columns.tsx';
import { type TrafficIndex, useTraffic } from '../../cluster/traffic.tsx';
import { href } from '../../shell/location.ts';
import { count, figure, percent } from '../../ui/format.ts';
import { Badge } from '../../ui/labels.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { filterSentences, outcomeOf, poolTitle, responseSentence, steeringSentences } from './sentences.ts';
import type { Explained } from './use-explanation.ts';

const VERDICT_TONES = { up: 'good', unknown: 'quiet', down: 'bad', ejected: 'bad' } as const;

function Pool({ explanation, traffic }: { explanation: PoolExplanation; traffic: TrafficIndex }) {
  const { pool, why, choice, key, adaptive, candidates } = explanation;
  const queued = traffic.pool(pool)?.queued ?? 0;
  const conditionCell = ({ backend }: BackendCandidate) => {
    const condition = traffic.backend(pool, backend)?.condition;
    if (condition === undefined) return <span class="quiet">–</span>;
    return (
      <>
        <Badge tone="warn">{condition.state}</Badge> {condition.reason}
      </>
    );
  };
  const columns: Column<BackendCandidate>[] = [
    {
      id: 'backend',
      title: 'Backend',
      cell: ({ backend }) => (
        <>
          <Swatch pool={pool} backend={backend} />
          <strong>{backendName(pool, backend)}</strong>
          {backend === choice && ' ← selected'}
        </>
      ),
    },
    { id: 'share', title: 'Share', numeric: true, cell: ({ shareRatio }) => percent(shareRatio) },
    { id: 'verdict', title: 'Verdict', cell: ({ verdict }) => <Badge tone={VERDICT_TONES[verdict]}>{verdict}</Badge> },
    { id: 'state', title: 'State', cell: ({ state }) => state },
    {
      id: 'open',
      title: 'Open',
      help: 'Open requests and tunnels, on all nodes together',
      numeric: true,
      cell: ({ backend }) => (traffic.data === undefined ? '–' : figure(traffic.backend(pool, backend)?.open ?? 0)),
    },
    ...(adaptive ? [{ id: 'condition', title: 'Condition', cell: conditionCell }] : []),
    { id: 'reason', title: 'Excluded because', cell: ({ reason }) => reason || null },
  ];
  return (
    <section>
      <h2>{`${poolTitle(explanation)}: ${choice === null ? 'no fixed backend' : backendName(pool, choice)}`}</h2>
      <p class="hint">
        {why}
        {key !== '' && <bdi>. Key: {key}</bdi>}
        {adaptive && `. The pool is adaptive, which the shares ignore: ${adaptive}.`}
      </p>
      {queued > 0 && <p class="warn">Queue on all nodes: {count(queued, 'request')}</p>}
      {candidates.length > 0 && (
        <Table label={`Backends of ${pool}`} columns={columns} rows={candidates} rowKey={({ backend }) => backend} />
      )}
    </section>
  );
}

function Sites({ choice: { name, policy, sites, targets } }: { choice: SiteChoice }) {
  const first: Column<SiteTargetStatus> = {
    id: 'site',
    title: 'Location',
    cell: ({ site }) => (
      <>
        <strong>{site}</strong>
        {sites.includes(site) && ' ← selected'}
      </>
    ),
  };
  return (
    <section>
      <h2>{`Locations of ${name}`}</h2>
      <p class="hint">Policy: {policy}. The route and the backends on this page are those of this cluster.</p>
      <Table
        label={`Locations of ${name}`}
        columns={[first, ...TARGET_COLUMNS]}
        rows={targets}
        rowKey={({ site }) => site}
      />
    </section>
  );
}

export function Result({ explained: { query, explanation, route }, url }: { explained: Explained; url: string }) {
  const traffic = useTraffic();
  const { tone, headline, detail } = outcomeOf(explanation);
  const { applied, skipped } = filterSentences(explanation);
  const response = responseSentence(explanation.action);
  const { listener, method = 'GET', clientIp, header = [] } = query;
  // The map evaluates a URL as a plain GET request, which could match another route.
  const isPlain = method === 'GET' && clientIp === undefined && header.length === 0;
  const onMap = isPlain ? { url, via: listener } : { listener, route: route?.key };
  return (
    <>
      <div class="explain-summary panel">
        <div role="status">
          {steeringSentences(explanation).map((sentence) => (
            <p>{sentence}</p>
          ))}
          <p>
            <Badge tone={tone}>{headline}</Badge> <bdi>{detail}</bdi>
          </p>
          {applied !== '' && <p>{applied}</p>}
          {skipped !== '' && <p class="quiet">{skipped}</p>}
          {response !== '' && (
            <p>
              <bdi>{response}</bdi>
            </p>
          )}
        </div>
        <p class="quiet">
          Listener {listener}. <a href={href('map', onMap)}>Show on the map</a>
        </p>
      </div>
      {explanation.site !== undefined && <Sites choice={explanation.site} />}
      {explanation.pools.map((pool) => (
        <Pool key={pool.pool} explanation={pool} traffic={traffic} />
      ))}
    </>
  );
}
