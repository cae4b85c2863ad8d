/** The incidents, and the percentage of requests that Flotilla may lose in each with the default variant. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type Backend, type Behavior, HEALTHY } from './backend.ts';
import type { Variant } from './variants.ts';

type Action = (victim: Backend, all: readonly Backend[], variant: Variant) => Promise<unknown> | void;

export interface Incident {
  readonly title: string;
  readonly target?: number;
  readonly begin?: Action;
  readonly end?: Action;
  /** Replaces the variant's load during the incident. */
  readonly load?: number;
  readonly hasCrawler?: boolean;
  /** A crawler with thousands of addresses requests expensive pages. */
  readonly hasSpreadCrawler?: boolean;
  /** A tenth of the requests take very long. Those that hang do not count, and clients wait for long polls. */
  readonly reports?: 'hang' | 'long-poll';
  /** Every request takes `DEPENDENCY_FACTOR` mean service times longer. */
  readonly hasSlowDependency?: boolean;
  readonly hasUnlimitedWorkers?: boolean;
  readonly skipsMixedSite?: boolean;
  /** Replaces the variant's timeout. */
  readonly timeoutMs?: number;
}

export const DEPENDENCY_FACTOR = 5;

const nft = (commands: string): Promise<unknown> => promisify(execFile)('nft', [commands]);

const misbehave = (change: Partial<Behavior>): Pick<Incident, 'begin' | 'end'> => ({
  begin: (victim) => victim.behave({ ...HEALTHY, ...change }),
  end: (victim) => victim.behave(HEALTHY),
});

export const INCIDENTS = {
  calm: { title: 'nothing happens', target: 0 },
  crash: {
    title: 'one backend crashes',
    skipsMixedSite: true,
    begin: (victim) => victim.kill(),
    end: (victim) => victim.start(),
  },
  power: {
    title: 'one backend loses power',
    target: 1,
    skipsMixedSite: true,
    begin: ({ port }) =>
      nft(`table ip off${port} { chain input { type filter hook input priority 0;
        tcp dport ${port} drop; tcp sport ${port} drop; }; }`),
    async end(victim) {
      await victim.kill();
      await Promise.all([victim.start(), nft(`delete table ip off${victim.port}`)]);
    },
  },
  hang: { title: 'one backend hangs', target: 1.5, ...misbehave({ hangs: true }) },
  slow: { title: 'one backend is ten times slower', target: 1.5, ...misbehave({ slowdown: 10 }) },
  errors: { title: 'one backend returns 500, and passes its check', target: 1.5, ...misbehave({ errorRatio: 1 }) },
  flaky: { title: 'one backend fails 40 % of its requests', target: 2, ...misbehave({ errorRatio: 0.4 }) },
  surge: { title: '150 % load; about 30 must be lost', target: 40, load: 1.5 },
  crawler: { title: "one crawler; others' requests", target: 5, hasCrawler: true },
  'spread-crawler': { title: "a crawler with 3,000 addresses; others' requests", target: 15, hasSpreadCrawler: true },
  'slow-path': { title: 'one path hangs; requests for others', target: 15, reports: 'hang' },

  // In the remaining cases the backends can serve everything in time, so any loss is the balancer's doing.
  batch: { title: '150 % load from clients that wait', target: 0, load: 1.5, timeoutMs: 55_000, skipsMixedSite: true },
  burst: { title: 'six times the usual load, with enough workers', target: 0, hasUnlimitedWorkers: true, load: 3 },
  'long-polls': { title: 'a tenth are long polls', target: 0, hasUnlimitedWorkers: true, reports: 'long-poll' },
  'all-slower': { title: 'all requests get slower', target: 0, hasUnlimitedWorkers: true, hasSlowDependency: true },
  'checks-slower': {
    title: 'all requests and health checks get slower',
    target: 0,
    hasUnlimitedWorkers: true,
    hasSlowDependency: true,
    begin(_victim, all, { serviceMs }) {
      for (const backend of all) backend.behave({ ...HEALTHY, checkMs: DEPENDENCY_FACTOR * serviceMs });
    },
    end(_victim, all) {
      for (const backend of all) backend.behave(HEALTHY);
    },
  },
} satisfies Record<string, Incident>;

export type IncidentName = keyof typeof INCIDENTS;

export const incidentOf = (name: IncidentName): Incident => INCIDENTS[name];
