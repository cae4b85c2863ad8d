/** The dialog with all names of a certificate, its problems and its chain. */
import type { CertificateStatus, ChainEntry } from '@flotilla/shared/api';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { count } from '../../ui/format.ts';
import { ownerName } from '../../ui/labels.tsx';
import { Facts, LoadState, Notice } from '../../ui/page.tsx';
import { HostName, NextStep, renewalKind, StateBadge, Users, utcTime } from './cells.tsx';
import { relativeTime, type Row } from './rows.ts';
import { allNames } from './search.ts';

const USERS_MAX_COUNT = 50;
const CHAIN_POLL_MS = 5000;

function Problems({ certificate: { acme, chain } }: { certificate: CertificateStatus }) {
  return (
    <>
      {acme?.status === 'failing' && (
        <Notice tone="warn">
          {acme.attempts > 0 && `${count(acme.attempts, 'attempt')} so far. `}Last error: <bdi>{acme.fault}</bdi>
          {acme.advice !== undefined && `. ${acme.advice}`}
        </Notice>
      )}
      {chain?.missingIssuer !== undefined && (
        <Notice tone="warn">
          The chain lacks the certificate of the issuer <bdi>“{chain.missingIssuer}”</bdi>, so many clients reject it.
          Append the intermediate certificate, or add your private CA to the configuration.
        </Notice>
      )}
    </>
  );
}

function Renewal({ certificate }: { certificate: CertificateStatus }) {
  const { acme, owner, name, kind } = certificate;
  if (acme !== undefined)
    return (
      <>
        {renewalKind(certificate)} (ACME), <NextStep certificate={certificate} />
      </>
    );
  if (owner !== undefined) return <>{renewalKind(certificate)}: replace it at its source.</>;
  if (kind === 'authority') return <>Manual: replace it in the configuration.</>;
  return (
    <>
      Manual: replace it with <code>flotilla certs put {name}</code>.
    </>
  );
}

function entryItem({ subject, issuer, validFrom, validTo, key, serialNumber, fingerprint }: ChainEntry) {
  const period = `${utcTime(validFrom)} to ${utcTime(validTo)}`;
  const facts = {
    Issuer: issuer === subject ? 'Itself' : <bdi>{issuer}</bdi>,
    Valid: Date.parse(validTo) < Date.now() ? <span class="bad">{period} (expired)</span> : period,
    Key: key,
    Serial: <code>{serialNumber}</code>,
    'SHA-256': <code>{fingerprint}</code>,
  };
  return (
    <li>
      <strong>{subject === '' ? 'No subject' : <bdi>{subject}</bdi>}</strong>
      <Facts facts={facts} />
    </li>
  );
}

function Chain({ certificate: { name, kind } }: { certificate: CertificateStatus }) {
  const polled = usePoll('GET /v1/certificate-status/:name/chain', {
    params: { name },
    query: LOCAL,
    everyMs: CHAIN_POLL_MS,
  });
  return (
    <>
      <h3>{kind === 'authority' ? 'Certificates in the bundle' : 'Chain'}</h3>
      <LoadState {...polled} />
      <ol class="plain-list certificates-chain">{polled.data?.items.map(entryItem)}</ol>
    </>
  );
}

function Expires({ chain: { validTo, expiresFirst } }: { chain: NonNullable<CertificateStatus['chain']> }) {
  return (
    <>
      {utcTime(validTo)}, {relativeTime(Date.parse(validTo), Date.now())}
      {expiresFirst !== undefined && (
        <small class="block">
          <bdi>{expiresFirst}</bdi> expires first.
        </small>
      )}
    </>
  );
}

export function Details({ row: { certificate, state }, onClose }: { row: Row; onClose: () => void }) {
  const { name, kind, names, chain, owner, usedBy, acme } = certificate;
  const all = allNames(certificate);
  const facts = {
    State: <StateBadge state={state} />,
    Expiry: chain === null ? '–' : <Expires chain={chain} />,
    Renewal: <Renewal certificate={certificate} />,
    'Note from the CA': acme?.explanationUrl !== undefined && (
      <a href={acme.explanationUrl} target="_blank" rel="noreferrer">
        About the renewal time
      </a>
    ),
    Account: typeof acme?.account === 'string' && <bdi>{acme.account}</bdi>,
    Source: owner === undefined ? 'Configuration' : [ownerName(owner), <bdi>: {owner.object}</bdi>],
    'Used by': <Users users={usedBy} most={USERS_MAX_COUNT} />,
  };
  return (
    <Dialog title={`${kind === 'authority' ? 'CA bundle' : 'Certificate'} ${name}`} onClose={onClose}>
      <Problems certificate={certificate} />
      <Facts facts={facts} />
      {kind === 'certificate' && (
        <>
          <h3>{count(all.length, 'name')}</h3>
          <ul class="plain-list certificates-all-names">
            {all.map((each) => (
              <li key={each}>
                <HostName name={each} />
                {!names.includes(each) && <small> (not issued yet)</small>}
              </li>
            ))}
          </ul>
        </>
      )}
      {chain !== null && <Chain certificate={certificate} />}
    </Dialog>
  );
}
