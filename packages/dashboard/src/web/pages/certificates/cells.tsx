/** The facts about a certificate that both the table and the details show. */
import type { CertificateStatus } from '@flotilla/shared/api';
import { href } from '../../shell/location.ts';
import { figure } from '../../ui/format.ts';
import { Badge, ownerName, Time } from '../../ui/labels.tsx';
import { relativeTime, type State } from './rows.ts';

/** Dates are in UTC, as in the certificate and in the output of OpenSSL. */
export const utcTime = (iso: string): string => `${iso.slice(0, 10)} ${iso.slice(11, 19)} UTC`;

export const Day = ({ iso }: { iso: string }) => (
  <time class="num nowrap" dateTime={iso} title={utcTime(iso)}>
    {iso.slice(0, 10)}
  </time>
);

export const Expiry = ({ iso }: { iso: string }) => (
  <>
    <span class="nowrap">{relativeTime(Date.parse(iso), Date.now())}</span>
    <small class="block">
      <Day iso={iso} />
    </small>
  </>
);

/** A long name breaks between its labels. */
export const HostName = ({ name }: { name: string }) => (
  <bdi>{name.split(/(?=\.)/).map((label, at) => (at === 0 ? label : [<wbr />, label]))}</bdi>
);

export const StateBadge = ({ state }: { state: State }) => <Badge tone={state.tone}>{state.label}</Badge>;

export function renewalKind({ acme, owner, isOrdering }: CertificateStatus): string {
  if (acme === undefined) return owner === undefined ? 'Manual' : `Managed by ${ownerName(owner)}`;
  if (acme.status === 'failing') return 'Failing';
  if (acme.status === 'pending') return 'Pending';
  return isOrdering === true ? 'Renewing' : 'Automatic';
}

/** Describes when an ACME certificate is next ordered or renewed. */
export function NextStep({ certificate: { acme, isOrdering } }: { certificate: CertificateStatus }) {
  if (acme === undefined) return null;
  if (isOrdering === true) return <>ordering now</>;
  if (acme.nextAttemptAt !== null)
    return (
      <>
        next attempt <Time ms={Date.parse(acme.nextAttemptAt)} />
      </>
    );
  if (acme.renewAt === null) return <>waiting for its order</>;
  return (
    <time dateTime={acme.renewAt} title={utcTime(acme.renewAt)}>
      {Date.parse(acme.renewAt) <= Date.now() ? 'due now' : relativeTime(Date.parse(acme.renewAt), Date.now())}
    </time>
  );
}

function userLink({ kind, name }: CertificateStatus['usedBy'][number]): string {
  if (kind === 'listener') return href('routes', { listener: name });
  return kind === 'pool' ? href('backends', { pool: name }) : href('certificates', { certificate: name });
}

export function Users({ users, most }: { users: CertificateStatus['usedBy']; most: number }) {
  if (users.length === 0) return <span class="quiet">Not used</span>;
  return (
    <ul class="plain-list">
      {users.slice(0, most).map((user) => (
        <li key={`${user.kind}/${user.name}`}>
          <small>{user.kind}</small> <a href={userLink(user)}>{user.name}</a>
        </li>
      ))}
      {users.length > most && (
        <li>
          <small>and {figure(users.length - most)} more</small>
        </li>
      )}
    </ul>
  );
}
