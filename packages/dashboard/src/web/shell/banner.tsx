/** The banner above every page, which states the health of the cluster. The title of the tab repeats its problems. */
import { useEffect } from 'preact/hooks';
import { LOCAL } from '../api/client.ts';
import { usePoll } from '../api/poll.ts';
import type { ClusterState } from '../cluster/state.ts';
import { namedPools, type Summary, summary } from '../cluster/summary.ts';
import { Sign } from '../ui/labels.tsx';

export function Banner({ tone, title, details }: Summary) {
  useEffect(() => {
    document.title = tone === 'good' ? 'Flotilla' : `${title} · Flotilla`;
  }, [tone, title]);
  // The details contain counters, which a screen reader should not announce every second.
  return (
    <div id="state" class={`panel ${tone}-edge ${tone}-state`}>
      <strong class={tone} role="status">
        <Sign tone={tone} />
        {title}
      </strong>
      {details.map((detail) => (
        <p>{detail}</p>
      ))}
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
  const { tone, title, details } = summary(cluster, [usePool(first), usePool(second), usePool(third)].flat());
  if (warning === null) return <Banner tone={tone} title={title} details={details} />;
  return (
    <Banner
      tone={tone === 'good' ? 'warn' : tone}
      title={tone === 'good' ? 'Needs attention' : title}
      details={[...details, warning]}
    />
  );
}
