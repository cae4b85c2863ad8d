/** Decides the state of each certificate, and which ones need attention first. */
import type { CertificateAge, CertificateStatus } from '@flotilla/shared/api';
import { compareNames, count } from '../../ui/format.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The period of the warnings about a node's own certificates. */
const WARN_MS = 14 * DAY_MS;
/** A certificate that was issued a moment ago must not look invalid if the browser's clock is behind. */
const SKEW_MS = 5 * MINUTE_MS;

/** Most urgent first. */
const STATES = [
  { label: 'Expired', tone: 'bad' },
  { label: 'Not yet valid', tone: 'bad' },
  { label: 'Cannot be obtained', tone: 'bad' },
  { label: 'Unreadable', tone: 'bad' },
  { label: 'Renewal failing', tone: 'warn' },
  { label: 'Expires soon', tone: 'warn' },
  { label: 'Incomplete chain', tone: 'warn' },
  { label: 'Not issued yet', tone: 'warn' },
  { label: 'Valid', tone: 'good' },
] as const;

export type State = (typeof STATES)[number];

export interface Row {
  readonly certificate: CertificateStatus;
  readonly state: State;
  readonly endMs: number | null;
  /** The position in the order of urgency. */
  readonly rank: number;
}

function labelOf({ chain, acme }: CertificateStatus, nowMs: number): State['label'] {
  if (chain === null && acme === undefined) return 'Unreadable';
  if (chain === null) return acme?.status === 'failing' ? 'Cannot be obtained' : 'Not issued yet';
  const leftMs = Date.parse(chain.validTo) - nowMs;
  if (leftMs < 0) return 'Expired';
  if (Date.parse(chain.validFrom) > nowMs + SKEW_MS) return 'Not yet valid';
  if (acme?.status === 'failing') return 'Renewal failing';
  const isEnding = chain.warnFrom === undefined ? leftMs < WARN_MS : nowMs >= Date.parse(chain.warnFrom);
  // An ACME certificate is renewed when its CA suggests it, which can be later.
  if (isEnding && acme?.status !== 'valid') return 'Expires soon';
  return chain.missingIssuer === undefined ? 'Valid' : 'Incomplete chain';
}

const stateNamed = (label: State['label']): State => STATES.find((state) => state.label === label) ?? STATES[0];

/** Returns the most urgent first. A problem of an unused certificate comes after those that affect traffic. */
export function rowsOf(certificates: readonly CertificateStatus[], nowMs: number): Row[] {
  const rows = certificates.map((certificate) => {
    const state = stateNamed(labelOf(certificate, nowMs));
    const isMinor = certificate.usedBy.length === 0 || state.tone === 'good';
    const endMs = certificate.chain && Date.parse(certificate.chain.validTo);
    return { certificate, state, endMs, rank: STATES.indexOf(state) + (isMinor ? STATES.length : 0) };
  });
  return rows.sort(
    (a, b) =>
      a.rank - b.rank || (a.endMs ?? 0) - (b.endMs ?? 0) || compareNames(a.certificate.name, b.certificate.name),
  );
}

/** The state of one of the node's own certificates. */
export function ownState({ daysLeft }: CertificateAge): State {
  if (daysLeft < 0) return stateNamed('Expired');
  return stateNamed(daysLeft * DAY_MS < WARN_MS ? 'Expires soon' : 'Valid');
}

/** Returns a relative time such as `in 12 days` or `3 hours ago`. It rounds down, so it never promises too much time. */
export function relativeTime(ms: number, nowMs: number): string {
  const distanceMs = Math.abs(ms - nowMs);
  const units = [
    ['year', 365.25 * DAY_MS],
    ['day', DAY_MS],
    ['hour', HOUR_MS],
  ] as const;
  const [unit, unitMs] = units.find(([, sizeMs]) => distanceMs >= 2 * sizeMs) ?? ['minute', MINUTE_MS];
  const text = distanceMs < MINUTE_MS ? 'less than a minute' : count(Math.floor(distanceMs / unitMs), unit);
  return ms < nowMs ? `${text} ago` : `in ${text}`;
}
