/** Ranks one site for one name. Answers use the best rank that any site of the name has, so they are never empty. */
import { canonicalIp } from '@flotilla/shared';
import type { SiteTargetConfig } from '@flotilla/shared/schema';
import { FAMILIES, type Family, inFamily } from './families.ts';
import type { Knowledge } from './knowledge.ts';
import { addressKey, reportKey, type SiteName } from './plan.ts';

/** From best to worst. `serves` means that clients get responses, and `isOutage` that the rank delays a failback. */
export const RANKS = {
  up: { order: 0, serves: true, isOutage: false },
  tooFewBackends: { order: 1, serves: true, isOutage: true },
  failsOpen: { order: 2, serves: false, isOutage: true },
  cannotServe: { order: 3, serves: false, isOutage: true },
  unreachable: { order: 4, serves: false, isOutage: true },
  drained: { order: 5, serves: false, isOutage: false },
  withoutName: { order: 6, serves: false, isOutage: false },
} as const;
type Rank = (typeof RANKS)[keyof typeof RANKS];

/** Sites report their number of healthy backends only in this message, so its wording must not change. */
const HAS_SOME_BACKENDS = /^pool \S+ has [1-9]\d* healthy backends? and needs/;
/** Ends the shortage of a pool whose failed backends still get requests. */
export const FAILS_OPEN = '; it uses the failed ones (failOpen)';

export interface Condition {
  readonly target: SiteTargetConfig;
  readonly rank: Rank;
  readonly reason: string;
  readonly addresses: readonly string[];
  /** The families in which the site has addresses, but none that works. */
  readonly lostFamilies: readonly Family[];
  /** The worse rank of one family, if only its listener has a shortage. */
  readonly short?: { readonly family: Family; readonly rank: Rank };
}

export interface Moment {
  readonly knowledge: Knowledge;
  readonly nowMs: number;
  /** Failures after this time are ignored. */
  readonly contactMs: number;
}

export function demote(condition: Condition, rank: Rank, reason = condition.reason): Condition {
  return { ...condition, rank: rank.order > condition.rank.order ? rank : condition.rank, reason };
}

export function conditionOf(name: SiteName, target: SiteTargetConfig, moment: Moment): Condition {
  const { knowledge, nowMs, contactMs } = moment;
  const { site } = target;
  const report = knowledge.report(site)?.report;
  const { problems, isReachable, ...addresses } = addressesOf(name, target, moment);
  const ranked = (rank: Rank, reason: string): Condition => ({ target, rank, reason, ...addresses });
  if (report === undefined || knowledge.isLost(site, contactMs, nowMs)) return ranked(RANKS.unreachable, 'no report');
  if (site === knowledge.plan.site && knowledge.keepsFailing(reportKey(site), contactMs))
    return ranked(RANKS.unreachable, 'the other locations cannot read its report');
  if (!Object.hasOwn(report.names, name.name))
    return ranked(RANKS.withoutName, 'its configuration does not give it this name');
  if (report.readyNodes === 0) return ranked(RANKS.unreachable, 'no node is ready');
  if (!isReachable) return ranked(RANKS.unreachable, problems);
  const { shortage = '', shortFamily } = report.names[name.name] ?? {};
  if (shortage === '') return ranked(RANKS.up, problems);
  const rank = rankOf(shortage);
  const family = FAMILIES.find((item) => item === shortFamily);
  if (family === undefined || addresses.lostFamilies.some((item) => item !== family)) return ranked(rank, shortage);
  return { ...ranked(RANKS.up, `${family}: ${shortage}`), short: { family, rank } };
}

function rankOf(shortage: string): Rank {
  if (shortage.endsWith(FAILS_OPEN)) return RANKS.failsOpen;
  return HAS_SOME_BACKENDS.test(shortage) ? RANKS.tooFewBackends : RANKS.cannotServe;
}

/** A failing address is left out early if its family has another. The last one gets the time to move to another node. */
function addressesOf(name: SiteName, target: SiteTargetConfig, { knowledge, contactMs }: Moment) {
  const { addresses: all, checkPort } = knowledge.placeOf(name, target);
  const report = knowledge.report(target.site)?.report;
  const keyOf = (address: string): string => (checkPort === null ? '' : addressKey(target.site, address, checkPort));
  const withdrawn = all.filter((address) => report?.withdrawn.some((other) => other === canonicalIp(address)));
  const failing = all.filter((address) => knowledge.isFailing(keyOf(address), contactMs));
  const served = all.filter((address) => !withdrawn.includes(address));
  const usable = served.filter(
    (address) => !failing.includes(address) || !knowledge.keepsFailing(keyOf(address), contactMs),
  );
  const passing = usable.filter((address) => !failing.includes(address));
  const problems = [
    failing.length > 0 && `no other location can connect to port ${checkPort} of ${failing.join(', ')}`,
    withdrawn.length > 0 && `no ready node has ${withdrawn.join(', ')}`,
  ];
  const bestOf = (family: Family): string[] =>
    inFamily([passing, usable, served].find((list) => inFamily(list, family).length > 0) ?? all, family);
  return {
    addresses: FAMILIES.flatMap(bestOf),
    lostFamilies: FAMILIES.filter(
      (family) => inFamily(all, family).length > 0 && inFamily(usable, family).length === 0,
    ),
    isReachable: usable.length > 0,
    problems: problems.filter(Boolean).join('; '),
  };
}
