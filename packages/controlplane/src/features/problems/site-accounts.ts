/** The accounts of all sites that have recent failures. Pure: the time is a parameter. */
import { isAboutTraffic, type Problem } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { type NodeTraffic, SITES_MAX_COUNT, type Tallies } from './node-traffic.ts';
import type { RouteIndex } from './route-index.ts';
import { KEPT_MS, SiteAccount } from './site-account.ts';
import { siteFindings } from './site-findings.ts';
import { SLICE_MS } from './tally.ts';

export class SiteAccounts {
  readonly #routes: () => RouteIndex;
  readonly #accounts = new Map<string, SiteAccount>();
  readonly #inherited = new WeakMap<SiteAccount, Problem>();

  constructor(routes: () => RouteIndex) {
    this.#routes = routes;
  }

  /** Each site with the targets that have failed. */
  get sites(): [site: string, targets: number[]][] {
    return Array.from(this.#accounts, ([site, { failedTargets }]) => [site, failedTargets]);
  }

  add(tallies: Tallies): void {
    for (const [site, tally] of tallies) {
      const hasRoom = this.#accounts.size < SITES_MAX_COUNT;
      (hasRoom ? this.#accounts.getOrInsertComputed(site, () => new SiteAccount()) : this.#accounts.get(site))?.add(
        tally,
      );
    }
  }

  /** Continues the recorded problems, because a restart or an election is no recovery. */
  resume(recorded: Iterable<Problem>, targets: NodeTraffic['watched'], nowMs: number): void {
    for (const problem of recorded) {
      if (!isAboutTraffic(problem.code)) continue;
      const account = this.#accounts.getOrInsertComputed(problem.subject, () => new SiteAccount());
      if (account.outage !== null) continue;
      const isOutage = problem.code === 'site-failing';
      account.resume({
        sinceMs: Date.parse(problem.since),
        isOutage,
        // The time of the last failure is not recorded. It is before any request that this account will see.
        lastFailureMs: nowMs - (isOutage && problem.severity !== 'critical' ? KEPT_MS : SLICE_MS),
        failedTargets: targets.get(problem.subject) ?? [],
      });
      this.#inherited.set(account, problem);
    }
  }

  /** Must be called every `SLICE_MS`. */
  closeSlice(endMs: number): void {
    for (const [site, account] of this.#accounts) {
      account.closeSlice(endMs);
      if (account.outage === null && account.leaving === null) this.#inherited.delete(account);
      if (account.isCalm || this.#routes().routesOf(site).length === 0) this.#accounts.delete(site);
    }
  }

  clear(): void {
    this.#accounts.clear();
  }

  findings(nowMs: number): Finding[] {
    return [...this.#accounts].flatMap(([name, account]) => {
      const routes = account.outage === null && account.leaving === null ? [] : this.#routes().routesOf(name);
      const inherited = this.#inherited.get(account);
      return routes.length === 0 ? [] : siteFindings({ name, routes, account, inherited }, nowMs);
    });
  }
}
