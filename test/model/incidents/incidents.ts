/** The simulated incidents, which are those of `bench/incidents.ts`, and the set-ups in which they happen. */
import type { PoolSpec } from '@flotilla/shared';
import type { Server } from './server.ts';

export const USUAL_SETUP = {
  seed: 1,
  nodes: 3,
  threads: 2,
  backends: 4,
  workers: 4,
  serviceMs: 200,
  /** The usual load, as a part of the capacity. */
  load: 0.5,
  /** Clients wait this many service times, but at least as long as with 200 ms. */
  timeoutUnits: 15,
  /** The incident lasts this many service times, with the same minimum. */
  duringUnits: 100,
  checksBypass: false,
  /** True if paths have names instead of numbers, so that hardly any is requested twice. */
  hasSlugs: false,
  pool: {} as Partial<PoolSpec>,
};
export type Setup = typeof USUAL_SETUP;

export interface Incident {
  readonly setup?: Partial<Setup>;
  begin?(victim: Server, all: readonly Server[], setup: Setup): void;
  readonly load?: number;
  /** Every request takes this many service times longer. */
  readonly addedUnits?: number;
  /** What happens to a tenth of the requests, which have their own path. The clients of `poll` wait for it. */
  readonly reports?: 'hang' | 'poll' | 'fail';
  /** How many service times each of them takes, if not 50. */
  readonly reportUnits?: number;
  /** True if they behave like that at all times, and not only during the incident. */
  readonly areReportsUsual?: boolean;
  /** True if the client of every second long poll leaves halfway, as when a user opens another page. */
  readonly arePollsLeft?: boolean;
  /** True if one in twenty clients of a hanging path waits for its response. */
  readonly areSomePatient?: boolean;
  /** Each backend stops for this long about once a second. */
  readonly pauseMs?: number;
  /** Many requests from one client, or from many clients for one path. */
  readonly flood?: 'client' | 'path';
}

const UNLIMITED = { workers: Infinity };
const USUAL_POLLS = { reports: 'poll', reportUnits: 25, areReportsUsual: true } as const;

export const HARMFUL = {
  hang: { begin: (victim) => (victim.hangs = true) },
  slow: { begin: (victim) => (victim.slowdown = 10) },
  errors: { begin: (victim) => (victim.failingRatio = 1) },
  flaky: { begin: (victim) => (victim.failingRatio = 0.4) },
  surge: { load: 1.5 },
  crawler: { flood: 'client' },
  'path-flood': { flood: 'path' },
  'slow-path': { reports: 'hang' },
} satisfies Record<string, Incident>;

/** In these, the backends can serve everything in time. */
export const HARMLESS = {
  calm: {},
  batch: { load: 1.5, setup: { timeoutUnits: 275 } },
  burst: { load: 3, setup: UNLIMITED },
  'long-polls': { reports: 'poll', setup: UNLIMITED },
  pauses: { reports: 'poll', pauseMs: 200, setup: UNLIMITED },
  'polls-and-long-pauses': { ...USUAL_POLLS, pauseMs: 1_000, setup: { ...UNLIMITED, backends: 2 } },
  'polls-that-are-left': { ...USUAL_POLLS, arePollsLeft: true, pauseMs: 1_000, setup: { ...UNLIMITED, backends: 2 } },
  'polls-and-slow-checks': {
    ...USUAL_POLLS,
    setup: { ...UNLIMITED, backends: 2 },
    begin(_victim, all) {
      for (const server of all) server.checkMs = 1_000;
    },
  },
  'failing-path': { reports: 'fail' },
  'all-slower': { addedUnits: 5, setup: UNLIMITED },
  'slow-dependency': {
    addedUnits: 5,
    setup: UNLIMITED,
    begin(_victim, all, { serviceMs }) {
      for (const server of all) server.checkMs = 5 * serviceMs;
    },
  },
} satisfies Record<string, Incident>;
