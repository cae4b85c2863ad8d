/** The certificates that the serving node uses for its API and for connections to other nodes. */
import type { CertificateAge } from '@flotilla/shared/api';
import { useCluster } from '../../cluster/state.ts';
import { matcher } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Expiry, StateBadge } from './cells.tsx';
import { ownState } from './rows.ts';

const USES: Readonly<Record<CertificateAge['use'], string>> = {
  node: 'Connections between nodes',
  api: 'API and dashboard',
  authority: 'CA of the cluster',
  listener: 'Listeners',
};

const renewal = ({ use }: CertificateAge) =>
  use === 'authority' ? (
    <>
      Manual: <code>flotilla certs init</code>, then new node certificates
    </>
  ) : (
    'Manual: replace its files and send the node SIGHUP'
  );

const COLUMNS: readonly Column<CertificateAge>[] = [
  { id: 'use', title: 'Used for', cell: ({ use }) => <strong>{USES[use]}</strong> },
  { id: 'subject', title: 'Subject', cell: ({ name }) => <bdi>{name}</bdi> },
  { id: 'state', title: 'State', cell: (age) => <StateBadge state={ownState(age)} /> },
  { id: 'expiry', title: 'Expiry', cell: ({ validTo }) => <Expiry iso={validTo} /> },
  { id: 'renewal', title: 'Renewal', cell: renewal },
];

export function OwnCertificates({ search }: { search: string }) {
  const { certificates, node } = useCluster().status;
  const matches = matcher(search);
  const rows = certificates
    .filter(({ use, name }) => use !== 'listener' && matches(`${USES[use]} ${name}`))
    .toSorted((a, b) => a.daysLeft - b.daysLeft);
  if (rows.length === 0) return null;
  const title = `Certificates of node ${node.id}`;
  return (
    <>
      <h2>{title}</h2>
      <Table label={title} columns={COLUMNS} rows={rows} rowKey={(age) => `${age.use}/${age.name}/${age.validTo}`} />
    </>
  );
}
