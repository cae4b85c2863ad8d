/** The banner above every page, which states the health of the cluster. The title of the tab repeats its problems. */
import { useEffect, useMemo, useState } from 'preact/hooks';
import { LOCAL } from '../api/client.ts';
import { usePoll } from '../api/poll.ts';
import type { ClusterState } from '../cluster/state.ts';
import { namedPools, type Summary, summary, unservedPools } from '../cluster/summary.ts';
import { useConditions, useTopology } from '../cluster/traffic.tsx';
import { Sign } from '../ui/labels.tsx';
import { pageName } from './location.ts';

/** The traffic is collected from all nodes, so pages that do not show it poll it less often. */
const TRAFFIC_INTERVAL_MS = 5000;

/**
 * Except on the overview, the banner has one line until the user expands it. A problem that appears then does not move
 * the controls below it.
 */
export function Banner({ tone, title, details }: Summary) {
  const [isExpanded, setExpanded] = useState<boolean | null>(null);
  const isOpen = isExpanded ?? pageName.value === '';
  useEffect(() => {
    document.title = tone === 'good' ? 'Flotilla' : `${title} · Flotilla`;
  }, [tone, title]);
  // The details contain counters, which a screen reader should not announce every second.
  return (
    <div id="state" class={`panel ${tone}-edge ${tone}-state ${isOpen ? 'open' : 'closed'}`}>
      <strong class={tone} role="status">
        <Sign tone={tone} />
        {title}
      </strong>
      {details.length > 0 && (
        <button type="button" class="plain" aria-expanded={isOpen} onClick={() => setExpanded(!isOpen)}>
          {isOpen ? 'Hide details' : details.length === 1 ? 'Details' : `Details (${details.length})`}
        </button>
      )}
      <div>
        {details.map((detail) => (
          <p>{detail}</p>
        ))}
      </div>
    </div>
  );
}

function usePool(name: string | undefined) {
  return (
    usePoll('GET /v1/pools/:name', { params: { name: name ?? '' }, query: LOCAL, enabled: name !== undefined }).data ??
    []
  );
}

export function ClusterBanner({ cluster, warning }: { cluster: ClusterState; warning: string | null }) {
  // Whether requests fail depends on a pool's `failOpen`. The list of all pools can be megabytes, so each is read alone.
  const [first, second, third] = namedPools(cluster.health);
  const topology = useTopology().data;
  const unserved = useMemo(() => topology && unservedPools(topology), [topology]);
  const pools = [usePool(first), usePool(second), usePool(third)].flat();
  const { tone, title, details } = summary(cluster, pools, unserved, useConditions({ everyMs: TRAFFIC_INTERVAL_MS }));
  if (warning === null) return <Banner tone={tone} title={title} details={details} />;
  return (
    <Banner
      tone={tone === 'good' ? 'warn' : tone}
      title={tone === 'good' ? 'Needs attention' : title}
      details={[...details, warning]}
    />
  );
}
