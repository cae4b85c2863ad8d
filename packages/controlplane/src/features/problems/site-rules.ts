/** The rules by which the recent traffic of a site is a problem. They know nothing but that traffic. Pure. */
import {
  ANY_CLIENT,
  ANY_REQUEST,
  failedLayer,
  failsAnyRequest,
  type FailureReason,
  type Failures,
  familiesOf,
} from '@flotilla/shared';
import type { Tally } from './tally.ts';

export const RATIOS = { some: 0.1, leaving: 0.25, most: 0.75 };
/** How many failures it takes if most requests fail, and if only some do. */
const FAILURES_MIN_COUNT = { most: 3, some: 10 };
/** Scanners also come to a pool that was scaled to zero, and monitors check certificates, but not this often. */
const FREQUENT_COUNT = 6;
/** Old devices reject a certificate that browsers accept, but not this often. */
const HANDSHAKES_MIN_COUNT = { total: 20, perSlice: 3 };
/** More clients than this are not all bots. */
const BOTS_MAX_COUNT = 4;
/** A healthy application does not fail on this many ordinary pages, or on such pages for this many clients. */
const ORDINARY_MIN_COUNT = { pages: 8, clients: 3 };
const ORDINARY_PAGE = /^(GET|HEAD) \/[\w/*-]*$/;
const HOME_PAGE = /^(GET|HEAD) \/$/;
const AWAITED_MAX_COUNT = 6;
/** If this many kinds of one family fail, the fault is that of the family. */
const FAMILY_MIN_COUNT = { directory: 6, site: 3 };

/** The odd URL of a bot never works, so a warning that a bot may have caused also ends after this. */
export const CALM_MINUTES = 'ten minutes without a failure';

/** A healthy site has these too: clients leave long polls, and scanners break off handshakes. */
const ROUTINE: readonly FailureReason[] = ['client-gave-up', 'handshake-failed'];
const WITHOUT_BACKEND: readonly FailureReason[] = ['no-backend', 'upstream-connect-failure'];

type Rows = readonly Failures[];

export interface Rule {
  /** Returns the failures that count. */
  select(tally: Tally): Rows;
  holds(rows: Rows, sum: Tally, slicesCount: number): boolean;
  /** Returns the kinds of which one must work before the problem ends. */
  awaits(rows: Rows, sum: Tally): string[];
}

const countOf = (rows: Rows): number => rows.reduce((sum, { count }) => sum + count, 0);
const kindsOf = (rows: Rows): string[] => [...new Set(rows.flatMap(({ kinds }) => kinds))];
const isOrdinary = (kind: string): boolean => ORDINARY_PAGE.test(kind);
const mostFirst = (groups: Iterable<Rows>): Rows[] => [...groups].sort((a, b) => countOf(b) - countOf(a));

/** The most frequent reason. */
export const reasonOf = (rows: Rows): FailureReason =>
  mostFirst(Map.groupBy(rows, ({ reason }) => reason).values())[0]?.[0]?.reason ?? 'server-error';

/** Requests without a backend are a problem however few they are, as for a small pool of a large site. */
export const lacksBackend = (rows: Rows): boolean => rows.length > 0 && WITHOUT_BACKEND.includes(reasonOf(rows));

/** The share of failures among the requests that have reached the layer that fails. */
export function ratioOf(rows: Rows, { requests, tested }: Tally, ignoredCount = 0): number {
  const reached = failedLayer(reasonOf(rows)) === 'backend' ? tested : requests;
  return countOf(rows) / Math.max(1, countOf(rows), reached - ignoredCount);
}

function counted(tally: Tally): Rows {
  const { failures } = tally;
  return ratioOf(failures, tally) >= RATIOS.most
    ? failures
    : failures.filter(({ reason }) => !ROUTINE.includes(reason));
}

function fails(rows: Rows, sum: Tally, slicesCount: number): boolean {
  const [count, ratio] = [countOf(rows), ratioOf(rows, sum)];
  if (reasonOf(rows) === 'handshake-failed' && count < Math.max(FREQUENT_COUNT, slicesCount)) return false;
  if (lacksBackend(rows) && count >= FREQUENT_COUNT) return true;
  return ratio >= RATIOS.some && count >= FAILURES_MIN_COUNT[ratio >= RATIOS.most ? 'most' : 'some'];
}

/** Leaves out the clients with the most failures. */
function withoutClients(rows: Rows, count: number): Rows {
  const { named = [], others = [] } = Object.groupBy(rows, ({ client }) => (client === '' ? 'others' : 'named'));
  return [...mostFirst(Map.groupBy(named, ({ client }) => client).values()).slice(count), others].flat();
}

function failsForMany(rows: Rows, sum: Tally, slicesCount: number): boolean {
  const handshakesCount = Math.max(HANDSHAKES_MIN_COUNT.total, HANDSHAKES_MIN_COUNT.perSlice * slicesCount);
  if (reasonOf(rows) === 'handshake-failed' && countOf(rows) < handshakesCount) return false;
  const rest = withoutClients(rows, failsAnyRequest(reasonOf(rows)) ? 1 : BOTS_MAX_COUNT);
  if (lacksBackend(rows) && lacksBackend(rest)) return true;
  return ratioOf(rest, sum, countOf(rows) - countOf(rest)) >= RATIOS.some;
}

/** A monitor may still be served, so one other request in each slice is allowed. */
function failsEntirely(rows: Rows, sum: Tally, slicesCount: number): boolean {
  if (ratioOf(rows, sum) < RATIOS.most || sum.requests - sum.refused - countOf(rows) > slicesCount) return false;
  if (failsAnyRequest(reasonOf(rows))) return true;
  // Scanners request ordinary pages too, but briefly.
  if (countOf(rows) < FAILURES_MIN_COUNT.some) return false;
  const pages = kindsOf(rows).filter(isOrdinary);
  const clients = new Set(rows.filter((row) => row.kinds.some(isOrdinary)).map(({ client }) => client));
  return (
    pages.some((page) => HOME_PAGE.test(page)) ||
    pages.length >= ORDINARY_MIN_COUNT.pages ||
    clients.size >= ORDINARY_MIN_COUNT.clients
  );
}

/** Prefers what has failed for many clients, above all what no request can provoke, so that no bot decides when a problem ends. */
function failedKinds(all: Rows, sum: Tally): string[] {
  const reason = reasonOf(all.map((row) => ({ ...row, count: failsAnyRequest(row.reason) ? 2 : 1 })));
  if (reason === 'handshake-failed') return [ANY_CLIENT];
  const rows = all.filter((row) => row.reason === reason);
  const groups = [
    ...Map.groupBy(
      rows.flatMap(({ kinds }) => kinds),
      (kind) => kind,
    ),
  ];
  const topCount = Math.max(...groups.map(([, { length }]) => length));
  const kinds = groups.filter(([, { length }]) => 2 * length > topCount).map(([kind]) => kind);
  // If many pages have failed, nobody may ever request the same ones again.
  // The root directory stands for the whole site, so it is no family of a partial outage.
  const width = ratioOf(all, sum) >= RATIOS.most ? 'site' : 'directory';
  const byFamily = Map.groupBy(kindsOf(rows), (kind) => familiesOf(kind)[width === 'site' ? 1 : 0] ?? '');
  const families = [...byFamily].flatMap(([name, { length }]) =>
    / (\/.+\/)?\*\*/.test(name) && length >= FAMILY_MIN_COUNT[width] ? name : [],
  );
  return [...new Set([...kinds.slice(0, AWAITED_MAX_COUNT), ...families.slice(0, 2)])].sort();
}

/** The worst comes first. */
export const RULES = {
  /** Clients get errors that a few bots cannot have provoked. */
  outage: {
    select: (tally) => counted(tally).filter(({ isHidden }) => !isHidden),
    holds: (rows, sum, slicesCount) =>
      fails(rows, sum, slicesCount) && (failsForMany(rows, sum, slicesCount) || failsEntirely(rows, sum, slicesCount)),
    awaits: failedKinds,
  },
  /** Requests fail, but the cache hides that, or a few bots may have provoked it. */
  errors: {
    select: counted,
    holds: fails,
    awaits(rows, sum) {
      const isCertain = failsAnyRequest(reasonOf(rows)) || rows.some(({ isHidden }) => isHidden);
      return [...failedKinds(rows, sum), ...(isCertain ? [] : [CALM_MINUTES])];
    },
  },
  leaving: {
    select: ({ failures }) => failures.filter(({ reason }) => reason === 'client-gave-up'),
    holds: (rows, sum, slicesCount) =>
      fails(rows, sum, slicesCount) && ratioOf(rows, sum) >= RATIOS.leaving && withoutClients(rows, 1).length > 0,
    awaits: () => [ANY_REQUEST],
  },
} satisfies Record<string, Rule>;

export type RuleName = keyof typeof RULES;
