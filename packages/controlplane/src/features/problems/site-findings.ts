/** Words what the account of a site says. Pure. */
import { type FailureReason, isOutcomeName, OUTCOMES, type Problem } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import type { SiteRoute } from './route-index.ts';
import type { Failing, Seen } from './site-account.ts';
import { LONGEST_WINDOW_MS, type RuleName } from './site-rules.ts';

/** After this time, the text no longer claims that requests fail now. */
const SILENT_MS = 30_000;
const SILENCE = 'What has failed has not been seen to work since, so it may still be broken.';

const HANDSHAKE_MEANINGS: Readonly<Record<string, string>> = {
  'certificate-rejected': 'Its certificate is missing, has expired, or lacks this name.',
  'handshake-failed': 'They may not trust the issuer of its certificate, or lack a client certificate.',
};

export function explain(reason: FailureReason): string {
  const meaning = (isOutcomeName(reason) ? OUTCOMES[reason].meaning : HANDSHAKE_MEANINGS[reason]) ?? reason;
  return `${meaning.charAt(0).toLowerCase()}${meaning.slice(1)}`.replaceAll('`', '');
}

export interface Site {
  readonly name: string;
  /** At least one. */
  readonly routes: readonly SiteRoute[];
  readonly rule: RuleName;
  readonly failing: Failing;
  /** The problem as an earlier leader has recorded it. */
  readonly inherited: Problem | undefined;
}

export function siteFinding(site: Site, nowMs: number): Finding {
  const { rule, failing, inherited } = site;
  const { seen, sinceMs, foundMs, awaits } = failing;
  const served = site.routes.filter(({ isPlainAndLocal, isInMaintenance }) => isInMaintenance || !isPlainAndLocal);
  const isClosed = served.length > 0 && served.every(({ isInMaintenance }) => isInMaintenance);
  const { summary = `Requests to ${site.name} fail`, next = 'flotilla failures' } =
    seen === null ? (inherited ?? {}) : describe(site, seen);
  const finding: Finding = {
    code: rule === 'leaving' ? 'clients-giving-up' : 'site-failing',
    subject: site.name,
    summary,
    next,
    effect: seen === null || nowMs - foundMs >= SILENT_MS ? SILENCE : effectOf(site, seen),
    // Critical means that clients are failing now.
    severity: rule === 'outage' && nowMs - foundMs < LONGEST_WINDOW_MS ? 'critical' : 'warning',
    sinceMs,
    awaits,
    seenOn: seen?.nodes ?? [],
    causeIds: seen?.causeIds ?? [],
  };
  return isClosed ? { ...finding, severity: 'planned', effect: 'Clients get its maintenance page.' } : finding;
}

const isStream = ({ routes }: Site): boolean => routes.every((route) => route.isStream);

function describe(site: Site, { reason }: Seen): Pick<Finding, 'summary' | 'next'> {
  const { name, routes } = site;
  const hasHost = routes.some(({ host }) => host !== null);
  const target = hasHost ? name : `listener ${name}`;
  if (!isOutcomeName(reason))
    return {
      summary: `Clients of ${target} fail in the TLS handshake: ${explain(reason)}`,
      next: 'flotilla certs list',
    };
  const pools = [...new Set(routes.flatMap((route) => route.pools))];
  // Without a host, the pool says best which service it is.
  const [pool] = !hasHost && pools.length === 1 ? pools : [];
  const summary = `${isStream(site) ? 'Connections' : 'Requests'} to ${target}${pool ? ` (pool ${pool})` : ''} fail with ${reason}: ${explain(reason)}`;
  if (hasHost && /^[\w.-]+$/.test(name) && !isStream(site))
    return { summary, next: `flotilla failures --host ${name}` };
  // Only a failure that has come far enough has a pool in its line.
  const hasPool = pools.length === 1 && OUTCOMES[reason].phase !== 'request';
  return { summary, next: hasPool ? `flotilla failures --pool ${pools[0]}` : 'flotilla failures' };
}

function effectOf(site: Site, { ratio, isHidden }: Seen): string {
  if (site.rule === 'leaving') return 'A quarter or more of its clients leave without a response.';
  if (isHidden)
    return 'The cache serves the pages that it has stored, until they are too old. Other requests may fail.';
  // A coarse figure keeps the text, and with it the digest for the peers, from changing all the time.
  const share = ratio >= 0.95 ? 'Nearly all' : `Up to ${Math.max(10, Math.round(ratio * 10) * 10)} %`;
  return `${share} of these ${isStream(site) ? 'connections' : 'requests'} fail.`;
}
