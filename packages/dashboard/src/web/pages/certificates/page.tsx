/** The Certificates page: names, expiry and renewal of all certificates and CA bundles, most urgent first. */
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { useMayConfigure } from '../../cluster/state.ts';
import { parameter, setParameters } from '../../shell/location.ts';
import { count, figure } from '../../ui/format.ts';
import { Owner } from '../../ui/labels.tsx';
import { Empty, LoadState, PageHeader, SearchField } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Day, Expiry, HostName, NextStep, renewalKind, StateBadge, Users } from './cells.tsx';
import { Details } from './details.tsx';
import { OwnCertificates } from './own-certificates.tsx';
import { RenewButton } from './renew.tsx';
import { type Row, rowsOf } from './rows.ts';
import { allNames, type Search, searchFor } from './search.ts';

const SHOWN_NAMES_COUNT = 2;
const SHOWN_USERS_COUNT = 2;
/** States depend on the time, so they are computed again this often. */
const STATE_REFRESH_MS = 10_000;

function Title({ certificate: { name, kind, owner, chain } }: Row) {
  return (
    <>
      <button type="button" class="link" aria-haspopup="dialog" onClick={() => setParameters({ certificate: name })}>
        {name}
      </button>{' '}
      {kind === 'authority' && <span class="tag">CA</span>} {owner !== undefined && <Owner owner={owner} />}
      {kind === 'certificate' && chain !== null && chain.issuer !== '' && (
        <small class="clamped certificates-issuer" title={chain.issuer}>
          from <bdi>{chain.issuer}</bdi>
        </small>
      )}
    </>
  );
}

function Names({ names }: { names: readonly string[] }) {
  const shown = names.slice(0, SHOWN_NAMES_COUNT);
  return (
    <>
      {shown.map((name, at) => (
        <div>
          <HostName name={name} />
          {at === shown.length - 1 && names.length > shown.length && (
            <>
              {' '}
              <small class="nowrap">and {figure(names.length - shown.length)} more</small>
            </>
          )}
        </div>
      ))}
    </>
  );
}

function StateCell({ state, certificate }: Row) {
  const { chain, acme } = certificate;
  return (
    <>
      <StateBadge state={state} />
      <small class="block">
        {chain !== null && state.label === 'Not yet valid' && (
          <div>
            valid from <Day iso={chain.validFrom} />
          </div>
        )}
        {chain?.expiresFirst !== undefined && ['Expired', 'Expires soon'].includes(state.label) && (
          <div>
            because of <bdi>{chain.expiresFirst}</bdi>
          </div>
        )}
        {chain?.missingIssuer !== undefined && <div>intermediate missing</div>}
        {acme?.status === 'failing' && (
          <bdi class="clamped certificates-error" title={acme.fault}>
            {acme.fault}
          </bdi>
        )}
      </small>
    </>
  );
}

const RenewalCell = ({ certificate }: Row) => (
  <>
    {renewalKind(certificate)}
    <small class="block">
      <NextStep certificate={certificate} />
    </small>
  </>
);

const ACTIONS: Column<Row> = {
  id: 'actions',
  title: 'Actions',
  cell: ({ certificate: { acme } }) => acme !== undefined && <RenewButton acme={acme} />,
};

const columnsFor = (search: Search): Column<Row>[] => [
  { id: 'name', title: 'Certificate', cell: Title, sortBy: ({ certificate }) => certificate.name },
  {
    id: 'names',
    title: 'Names',
    cell: ({ certificate }) => <Names names={search.order(allNames(certificate))} />,
    sortBy: ({ certificate }) => certificate.names[0] ?? null,
  },
  { id: 'state', title: 'State', cell: StateCell, sortBy: ({ rank }) => rank },
  {
    id: 'expiry',
    title: 'Expiry',
    help: 'The earliest expiry in the chain. Dates are in UTC.',
    cell: ({ certificate: { chain } }) => chain !== null && <Expiry iso={chain.validTo} />,
    sortBy: ({ endMs }) => endMs,
  },
  { id: 'renewal', title: 'Renewal', cell: RenewalCell, sortBy: ({ certificate }) => renewalKind(certificate) },
  {
    id: 'users',
    title: 'Used by',
    cell: ({ certificate }) => <Users users={certificate.usedBy} most={SHOWN_USERS_COUNT} />,
    sortBy: ({ certificate }) => certificate.usedBy[0]?.name ?? '',
  },
];

function summary(all: readonly Row[], shown: readonly Row[]): string {
  const total = count(all.length, 'certificate');
  if (shown.length < all.length) return `${figure(shown.length)} of ${total}`;
  const problems = all.filter(({ state }) => state.tone !== 'good').length;
  return problems === 0 ? total : `${total}, ${figure(problems)} ${problems === 1 ? 'needs' : 'need'} attention`;
}

export function CertificatesPage() {
  const mayRenew = useMayConfigure();
  const polled = usePoll('GET /v1/certificate-status', { query: LOCAL });
  const items = polled.data?.items;
  const text = parameter('q');
  const period = Math.floor(Date.now() / STATE_REFRESH_MS);
  const all = useMemo(() => rowsOf(items ?? [], Date.now()), [items, period]);
  const search = useMemo(() => searchFor(text), [text]);
  const rows = useMemo(() => all.filter(({ certificate }) => search.matches(certificate)), [all, search]);
  // The page renders every second. An unchanged element is skipped, which saves sorting thousands of rows.
  const table = useMemo(() => {
    const hasActions = mayRenew && all.some(({ certificate }) => certificate.acme !== undefined);
    const columns = [...columnsFor(search), ...(hasActions ? [ACTIONS] : [])];
    return (
      <Table label="Certificates" columns={columns} rows={rows} rowKey={(row) => row.certificate.name} filter={text} />
    );
  }, [rows, mayRenew]);
  const selectedName = parameter('certificate');
  const selected = all.find(({ certificate }) => certificate.name === selectedName);
  return (
    <div class="certificates">
      <PageHeader title="Certificates">
        <SearchField label="Host name, certificate or issuer" />
        {all.length > 0 && <span class="quiet">{summary(all, rows)}</span>}
      </PageHeader>
      <LoadState {...polled} />
      {items?.length === 0 && (
        <Empty title="No certificates yet">
          Upload one with <code>flotilla certs put</code>, or add a certificate with <code>acme</code> settings to the
          configuration, so that the cluster obtains and renews it.
        </Empty>
      )}
      {all.length > 0 && rows.length === 0 && (
        <Empty title="No certificate matches the search">
          A wildcard covers exactly one label: <code>*.example.com</code> is valid for <code>shop.example.com</code>,
          but not for <code>a.shop.example.com</code>.
        </Empty>
      )}
      {rows.length > 0 && table}
      <OwnCertificates search={text} />
      {selected !== undefined && <Details row={selected} onClose={() => setParameters({ certificate: '' })} />}
    </div>
  );
}
