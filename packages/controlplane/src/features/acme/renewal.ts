/** Decides when a certificate is renewed: in the window that the CA suggests (RFC 9773), or by its lifetime. */
import { TEXT_MAX_CHARS } from '../../state-machine/index.ts';
import { bodyOf } from './client.ts';
import { AcmeError, retryAfterMs } from './errors.ts';
import type { Job } from './job.ts';
import {
  CHECK_DEFAULT_MS,
  CHECK_MAX_MS,
  CHECK_MIN_MS,
  CHECK_RETRIES_COUNT,
  CHECK_RETRY_FIRST_MS,
  REORDER_MIN_MS,
} from './limits.ts';
import type { AcmeIssued, AcmeSchedule } from './state/commands.ts';
import type { IssuedCertificate } from './state/tables.ts';

export type Validity = Pick<IssuedCertificate, 'notBeforeMs' | 'notAfterMs'>;

interface Schedule extends Pick<AcmeSchedule, 'renewAtMs' | 'checkInMs' | 'explanationUrl'> {
  /** Set if the next request is an early retry. */
  readonly isRetry?: true;
}

interface RenewalInfo {
  readonly suggestedWindow?: Readonly<Record<string, string>>;
  readonly explanationURL?: unknown;
}

const SHORT_LIFETIME_MS = 10 * 86_400_000;
/** A later window would leave an operator too little time after a failure. */
const LATEST_RATIO = 0.9;
/** For a lifetime of 45 days, this stays below five duplicate certificates per week. */
const HOLD_RATIO = 1 / 30;

/** Longer than the hold, so that a renewal that only waits for it is not overdue. */
const OVERDUE_RATIO = 1 / 24;

const timeAt = ({ notBeforeMs, notAfterMs }: Validity, ratio: number): number =>
  Math.round(notBeforeMs + (notAfterMs - notBeforeMs) * ratio);

/** The last third of a short lifetime would hardly outlast a weekend. */
const defaultRenewalMs = (validity: Validity): number =>
  timeAt(validity, validity.notAfterMs - validity.notBeforeMs < SHORT_LIFETIME_MS ? 1 / 2 : 2 / 3);

export function initialSchedule(validity: Validity, nowMs: number): Pick<AcmeIssued, 'renewAtMs' | 'holdMs'> {
  const renewAtMs = defaultRenewalMs(validity);
  const shareMs = timeAt(validity, HOLD_RATIO) - validity.notBeforeMs;
  // If a new certificate is already due, a clock is wrong, and the next certificate would be due too.
  const holdMs = renewAtMs <= nowMs ? Math.max(shareMs, CHECK_MIN_MS) : Math.min(shareMs, REORDER_MIN_MS);
  return { renewAtMs, holdMs };
}

/**
 * Whether the present certificate outlasts the wait for one that is not valid yet, with a margin for the backoff.
 * The wait is counted from the time of the CA, because the clock that is wrong may be that of this node.
 */
export function canWaitFor(present: Validity, { notBeforeMs }: Validity, nowMs: number): boolean {
  return notBeforeMs + (notBeforeMs - nowMs) < timeAt(present, 1 - OVERDUE_RATIO);
}

/** A window in the past may have become known only a moment ago, so it does not count. */
export function isOverdue(validity: Validity, renewAtMs: number, nowMs: number): boolean {
  const graceMs = timeAt(validity, OVERDUE_RATIO) - validity.notBeforeMs;
  return nowMs > Math.max(renewAtMs, defaultRenewalMs(validity)) + graceMs;
}

/** Requests the CA's renewal window. If there is none, the planned time stays. */
export async function fetchSchedule(
  job: Job,
  issued: IssuedCertificate,
  plannedMs: number,
  retries: number,
): Promise<Schedule> {
  const schedule = (renewAtMs: number, delayMs: number): Schedule => ({
    renewAtMs,
    checkInMs: Math.min(Math.max(delayMs || CHECK_DEFAULT_MS, CHECK_MIN_MS), CHECK_MAX_MS),
  });
  try {
    const { renewalInfo } = await job.client.directory();
    const isSupported = renewalInfo !== undefined && job.nowMs() < issued.notAfterMs;
    const id = isSupported ? (await job.x509()).renewalId(issued.certPem) : null;
    if (id === null) return schedule(plannedMs, CHECK_MAX_MS);
    const response = await job.client.get(`${String(renewalInfo).replace(/\/$/, '')}/${id}`);
    const { suggestedWindow, explanationURL } = bodyOf<RenewalInfo>(response);
    const { start = '', end = '' } = suggestedWindow ?? {};
    const [startMs, endMs] = [Date.parse(start), Date.parse(end)];
    if (!(startMs < endMs)) return schedule(plannedMs, 0);
    // Choosing again at every check would favor the start of the window.
    const isInside = startMs <= plannedMs && plannedMs <= endMs && plannedMs !== defaultRenewalMs(issued);
    const chosenMs = isInside ? plannedMs : Math.round(startMs + Math.random() * (endMs - startMs));
    const renewAtMs = Math.max(0, Math.min(chosenMs, timeAt(issued, LATEST_RATIO)));
    return { ...schedule(renewAtMs, retryAfterMs(response.headers)), explanationUrl: pageUrl(explanationURL) };
  } catch (error) {
    // Renewal information is optional, so its failure must not prevent the renewal.
    if (!(error instanceof AcmeError)) return schedule(plannedMs, 0);
    const { status, code, retryAfterMs: delayMs } = error.facts;
    const isTemporary = status >= 500 || ['ABORT_ERR', 'ETIMEDOUT', 'ECONNRESET'].includes(code);
    if (!isTemporary) return schedule(plannedMs, delayMs);
    if (retries >= CHECK_RETRIES_COUNT) return schedule(plannedMs, Math.max(delayMs, CHECK_DEFAULT_MS));
    const checkInMs = Math.min(Math.max(delayMs, CHECK_RETRY_FIRST_MS * 2 ** retries), CHECK_MAX_MS);
    return { renewAtMs: plannedMs, checkInMs, isRetry: true };
  }
}

/** Returns '' unless the value is safe to show as a link. */
function pageUrl(value: unknown): string {
  const href = typeof value === 'string' ? (URL.parse(value)?.href ?? '') : '';
  return /^https?:/.test(href) && href.length <= TEXT_MAX_CHARS ? href : '';
}
