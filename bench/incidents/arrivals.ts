/** The seeded requests that all contestants get: Poisson arrivals from many addresses, a fifth of them POSTs. */
import { DEPENDENCY_FACTOR, type Incident } from './catalog.ts';
import type { Request } from './clients.ts';
import { SeededRandom } from '../../test/harness/random.ts';
import { capacityPerSecond, runMs, type Variant } from './variants.ts';

export const CLIENTS_COUNT = 200;
const POST_RATIO = 0.2;
const SECTIONS = ['reports', 'items', 'items', 'items', 'items', 'items', 'items', 'cart', 'cart', 'cart'];
/** A slow report takes this many mean service times. */
const REPORT_FACTOR = 50;
/** Long polls end before the response timeout of any contestant. */
const LONG_POLL_MAX_MS = 25_000;
/** The crawler with many addresses requests `load` times what the backends can serve. Each page takes `workFactor` times the mean. */
export const SPREAD_CRAWLER = {
  addressesCount: 3_000,
  sections: ['history', 'compare', 'search'],
  load: 4 / 3,
  workFactor: 5,
  timeoutFactor: 10,
};

export interface Arrival extends Request {
  readonly atMs: number;
  /** The addresses of the spread crawler have the numbers from `CLIENTS_COUNT` on. */
  readonly client: number;
  /** The paths that a browser requests together after this page. The page is lost if one of them is. */
  readonly assets?: readonly string[];
  readonly phase: 'before' | 'during' | 'after';
  /** False for requests that are over before the incident, and for those that no balancer could serve. */
  readonly counts: boolean;
}

export function arrivalsOf(incident: Incident, variant: Variant): Arrival[] {
  const visits = visitorArrivals(incident, variant);
  return incident.hasSpreadCrawler ? [...visits, ...crawlerArrivals(variant)].sort((a, b) => a.atMs - b.atMs) : visits;
}

function crawlerArrivals(variant: Variant): Arrival[] {
  const { addressesCount, sections, load, workFactor, timeoutFactor } = SPREAD_CRAWLER;
  // The complement keeps these choices independent of those of the visitors.
  const random = new SeededRandom(~variant.seed);
  const length = (variant.seconds * capacityPerSecond(variant) * load) / workFactor;
  return Array.from({ length }, (_, index) => {
    const atMs = 1_000 * (variant.beforeSeconds + variant.seconds * random.next());
    return {
      atMs,
      phase: 'during',
      client: CLIENTS_COUNT + random.integer(0, addressesCount - 1),
      method: 'GET',
      path: `/${random.pick(sections)}/${index}`,
      workMs: workFactor * variant.serviceMs,
      timeoutMs: Math.min(timeoutFactor * variant.timeoutMs, runMs(variant) - atMs),
      counts: false,
    };
  });
}

function visitorArrivals(incident: Incident, variant: Variant): Arrival[] {
  const random = new SeededRandom(variant.seed);
  const exponential = (mean: number): number => -mean * Math.log(1 - random.next());
  const { serviceMs } = variant;
  const beginMs = variant.beforeSeconds * 1_000;
  const endMs = beginMs + variant.seconds * 1_000;
  const arrivals: Arrival[] = [];
  for (let atMs = 0; atMs < runMs(variant); ) {
    const phase = atMs < beginMs ? 'before' : atMs < endMs ? 'during' : 'after';
    const active: Partial<Incident> = phase === 'during' ? incident : {};
    const section = random.pick(SECTIONS);
    const report = section === 'reports' ? active.reports : undefined;
    let workMs = Math.ceil(exponential(serviceMs));
    if (active.hasSlowDependency) workMs += DEPENDENCY_FACTOR * serviceMs;
    if (report === 'hang') workMs = REPORT_FACTOR * serviceMs;
    if (report === 'long-poll') workMs = Math.min(REPORT_FACTOR * serviceMs, LONG_POLL_MAX_MS);
    arrivals.push({
      atMs,
      phase,
      client: random.integer(0, CLIENTS_COUNT - 1),
      method: random.chance(POST_RATIO) ? 'POST' : 'GET',
      path: `/${section}/${arrivals.length}`,
      workMs,
      timeoutMs: (incident.timeoutMs ?? variant.timeoutMs) + (report === 'long-poll' ? workMs : 0),
      counts: atMs >= beginMs - variant.timeoutMs && report !== 'hang',
    });
    atMs += exponential(1_000 / (capacityPerSecond(variant) * (active.load ?? variant.load)));
  }
  return arrivals;
}
