/** Words what the account of a site says. Pure. */
import { isOutcomeName, OUTCOMES, type Problem } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import type { SiteRoute } from './route-index.ts';
import { CALM_MS, type Failing, KEPT_MS, type SiteAccount } from './site-account.ts';
import type { Reason } from './tally.ts';

const HANDSHAKE_MEANINGS: Readonly<Record<string, string>> = {
  'certificate-rejected': 'Its certificate is missing, has expired, or lacks this name.',
  'handshake-failed': 'They may not trust the issuer of its certificate, or lack a client certificate.',
};

export function explain(reason: Reason): string {
  const meaning = (isOutcomeName(reason) ? OUTCOMES[reason].meaning : HANDSHAKE_MEANINGS[reason]) ?? reason;
  return `${meaning.charAt(0).toLowerCase()}${meaning.slice(1)}`.replaceAll('`', '');
}

export interface Site {
  readonly name: string;
  /** At least one. */
  readonly routes: readonly SiteRoute[];
  readonly account: SiteAccount;
  /** The problem as an earlier leader has recorded it. */
  readonly inherited: Problem | undefined;
}

export function siteFindings(site: Site, nowMs: number): Finding[] {
  const { outage, leaving } = site.account;
  const failing = outage ?? leaving;
  if (failing === null) return [];
  const served = site.routes.filter(({ isPlainAndLocal, isInMaintenance }) => isInMaintenance || !isPlainAndLocal);
  const isClosed = served.length > 0 && served.every(({ isInMaintenance }) => isInMaintenance);
  const finding: Finding = {
    code: outage === null ? 'clients-giving-up' : 'site-failing',
    subject: site.name,
    ...describe(site, failing),
    effect: silenceOf(site.account, nowMs) ?? shareOf(site, failing),
    // Critical means that clients are failing now.
    ...(nowMs - site.account.lastFailureMs >= KEPT_MS && { severity: 'warning' }),
    sinceMs: failing.sinceMs,
    seenOn: failing.nodes.toSorted(),
    causeIds: failing.causeIds,
  };
  return [isClosed ? { ...finding, severity: 'planned', effect: 'Clients get its maintenance page.' } : finding];
}

const isStream = ({ routes }: Site): boolean => routes.every((route) => route.isStream);

function describe(site: Site, { reason, nodes }: Failing): Pick<Finding, 'summary' | 'next'> {
  const { name, routes, inherited } = site;
  if (inherited !== undefined && nodes.length === 0) return { summary: inherited.summary, next: inherited.next };
  const hasHost = routes.some(({ host }) => host !== null);
  const target = hasHost ? name : `listener ${name}`;
  if (reason !== null && !isOutcomeName(reason))
    return {
      summary: `Clients of ${target} fail in the TLS handshake: ${explain(reason)}`,
      next: 'flotilla certs list',
    };
  const pools = [...new Set(routes.flatMap((route) => route.pools))];
  // Without a host, the pool says best which service it is.
  const [pool] = !hasHost && pools.length === 1 ? pools : [];
  const why = reason === null ? '' : ` with ${reason}: ${explain(reason)}`;
  const summary = `${isStream(site) ? 'Connections' : 'Requests'} to ${target}${pool ? ` (pool ${pool})` : ''} fail${why}`;
  if (hasHost && /^[\w.-]+$/.test(name) && !isStream(site))
    return { summary, next: `flotilla failures --host ${name}` };
  // Only a failure that has come far enough has a pool in its line.
  const hasPool = pools.length === 1 && reason !== null && OUTCOMES[reason].phase !== 'request';
  return { summary, next: hasPool ? `flotilla failures --pool ${pools[0]}` : 'flotilla failures' };
}

function shareOf(site: Site, { ratio, nodes }: Failing): string {
  if (site.inherited !== undefined && nodes.length === 0) return site.inherited.effect;
  // The highest share of failures may be that of an outage that is over.
  if (site.account.outage === null) return 'A quarter or more of its clients leave without a response.';
  // A coarse figure keeps the text, and with it the digest for the peers, from changing all the time.
  const share = ratio >= 0.95 ? 'Nearly all' : `Up to ${Math.max(10, Math.round(ratio * 10) * 10)} %`;
  return `${share} of these ${isStream(site) ? 'connections' : 'requests'} fail.`;
}

/** Returns null while clients still fail. */
function silenceOf({ lastFailureMs, lastRequestMs }: SiteAccount, nowMs: number): string | null {
  if (nowMs - lastFailureMs < CALM_MS) return null;
  return lastRequestMs > lastFailureMs
    ? 'What has failed has not been requested successfully since, so it may still be broken.'
    : 'It has had no visitor since the last failure, so it may still be broken. Repeat a failed request to check.';
}
