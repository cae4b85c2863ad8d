/** Reports why the objects of a provider may be missing from the routes: it is failing, or it has rejected them. */
import type { ProviderStatus } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { parameter } from '../../shell/location.ts';
import { abbreviated, clock, count, figure } from '../../ui/format.ts';
import { Badge, Owner, ownerName, Sign } from '../../ui/labels.tsx';
import { LoadState, matcher, Notice } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { ownerText } from '../backends/parts.tsx';
import { type RejectionRow, rejectionRows } from './rows.ts';

const INTERVAL_MS = 5000;
const REJECTION_ROWS_COUNT = 5;

const COLUMNS: readonly Column<RejectionRow>[] = [
  { id: 'object', title: 'Object', cell: ({ owner }) => <bdi>{owner.object}</bdi> },
  { id: 'owner', title: 'Owner', cell: ({ owner }) => <Owner owner={owner} /> },
  { id: 'reason', title: 'Reason', cell: ({ reason }) => <bdi>{reason}</bdi> },
];

/** Shows the state of a provider. One that runs on each node has a report from each. */
function Provider({ name, reports }: { name: string; reports: readonly ProviderStatus[] }) {
  const title = ownerName({ provider: name, object: '' });
  const on = (some: readonly ProviderStatus[]): string => {
    const nodes = some.flatMap(({ node }) => node ?? []);
    return nodes.length === 0 ? '' : ` on ${abbreviated(nodes)}`;
  };
  const first = reports.find(({ state }) => state !== 'running');
  if (first === undefined)
    return (
      <p class="hint">
        <Badge tone="good">{title}</Badge> is running{on(reports)}.
      </p>
    );
  return (
    <Notice tone="warn">
      <strong>
        {title} is {first.state}
        {on(reports.filter(({ state }) => state === first.state))} since {clock(first.since)}.
      </strong>{' '}
      Changes do not arrive from there. <bdi class="block quiet">{first.error}</bdi>
    </Notice>
  );
}

function Rejections({ providers }: { providers: readonly ProviderStatus[] }) {
  const [search, provider] = [parameter('q'), parameter('owner')];
  const all = useMemo(() => rejectionRows(providers), [providers]);
  const rows = useMemo(() => {
    const matches = matcher(search);
    return all.filter(
      ({ owner, reason }) =>
        (provider === '' || owner.provider === provider) && matches(`${ownerText(owner)} ${reason}`),
    );
  }, [all, search, provider]);
  if (all.length === 0) return null;
  const unlistedCount = providers.reduce((sum, item) => sum + item.rejectedCount - item.rejected.length, 0);
  return (
    <section id="rejections" aria-labelledby="rejections-title">
      <h2 id="rejections-title">
        <Sign tone="warn" />
        Rejected objects{' '}
        <small>
          {rows.length < all.length && `${figure(rows.length)} of `}
          {figure(all.length)}
          {unlistedCount > 0 && `, and ${count(unlistedCount, 'more that is', 'more that are')} not listed`}
        </small>
      </h2>
      {rows.length > 0 && (
        <Table
          label="Rejected objects"
          columns={COLUMNS}
          rows={rows}
          rowKey={({ key }) => key}
          filter={`${provider} ${search}`}
          pageRowsCount={REJECTION_ROWS_COUNT}
        />
      )}
    </section>
  );
}

export function Providers() {
  const { data, error } = usePoll('GET /v1/providers', { query: LOCAL, everyMs: INTERVAL_MS });
  const providers = data?.items ?? [];
  return (
    <div id="providers">
      {error !== null && <LoadState data={data} error={error} />}
      {[...Map.groupBy(providers, ({ name }) => name)].map(([name, reports]) => (
        <Provider key={name} name={name} reports={reports} />
      ))}
      <Rejections providers={providers} />
    </div>
  );
}
