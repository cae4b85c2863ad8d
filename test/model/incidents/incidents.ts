/** What can happen to a simulated site for 20 seconds, unless it says otherwise. */
import type { Server } from './server.ts';

export interface Incident {
  readonly lastsMs?: number;
  /** What goes wrong with the first server. */
  readonly faults?: Partial<Server['faults']>;
  /** The first server starts again with empty caches. */
  readonly restarts?: boolean;
  /** The first server is out of service. */
  readonly isDown?: boolean;
  /** The first server stands still for this long, or all do so again and again. */
  readonly pauseMs?: number;
  readonly repeatedPauseMs?: number;
  /** The load, as a part of the capacity. What exceeds the usual load comes from the same visitors, or from new ones. */
  readonly load?: number;
  readonly areVisitorsNew?: boolean;
  /** The additional visitors all want the same page. */
  readonly hasPopularPage?: boolean;
  /** All work takes this much longer, at once or more and more. */
  readonly addedMs?: number;
  readonly isGradual?: boolean;
  /** Reports take ten seconds. Their clients give up, wait, or get an error instead. */
  readonly reports?: 'hang' | 'slow' | 'fail';
  /**
   * Unwanted requests: many connections from one address, for one path from the visitors' addresses, or from thousands of
   * addresses for expensive paths or for the visitors' own.
   */
  readonly flood?: 'client' | 'path' | 'spread' | 'spread-pages';
  /** On asynchronous servers, a wanted client asks for pages that take twelve times as long as usual, and for as many as all visitors. */
  readonly hasHeavyCustomer?: boolean;
  /** A wanted client sends this many requests at once, and waits for them. */
  readonly batchCount?: number;
}

export const INCIDENTS = {
  calm: {},
  hang: { faults: { hangs: true } },
  slow: { faults: { slowdown: 10 } },
  errors: { faults: { failingRatio: 1 } },
  flaky: { faults: { failingRatio: 0.4 } },
  'failing-posts': { faults: { failsPosts: true } },
  'failing-reports': { faults: { failsReports: true } },
  'lost-files': { faults: { hasLostFiles: true } },
  restart: { restarts: true },
  'lost-server': { isDown: true },
  pause: { pauseMs: 4_000 },
  pauses: { repeatedPauseMs: 600 },
  'full-load': { load: 1 },
  surge: { load: 1.5 },
  launch: { load: 1.5, areVisitorsNew: true },
  newsletter: { load: 0.85, areVisitorsNew: true, hasPopularPage: true, lastsMs: 60_000 },
  'all-slower': { addedMs: 1_000 },
  'all-much-slower': { addedMs: 2_600 },
  'slower-surge': { load: 1, addedMs: 1_000 },
  'slower-and-slower': { addedMs: 2_800, isGradual: true },
  'hanging-path': { reports: 'hang' },
  'slow-path': { reports: 'slow' },
  'failing-path': { reports: 'fail' },
  crawler: { flood: 'client' },
  'path-flood': { flood: 'path' },
  'spread-crawler': { flood: 'spread' },
  'spread-page-crawler': { flood: 'spread-pages' },
  'heavy-customer': { hasHeavyCustomer: true },
  batch: { batchCount: 100 },
} satisfies Record<string, Incident>;
export type IncidentName = keyof typeof INCIDENTS;
