/** The visitors of the mixed site, whose requests differ as much as those of a real one. */
import { SeededRandom } from '../../test/harness/random.ts';
import { type Arrival, CLIENTS_COUNT } from './arrivals.ts';
import { ASSETS_PREFIX, LINKS_PREFIX, POLLS_PREFIX, SOCKETS_PREFIX } from './backend.ts';
import { runMs, type Variant } from './variants.ts';

const OFFICE_ADDRESS = '127.2.0.1';
const LINK_RATIO = 0.1;
const ASSETS_MAX_COUNT = 4;
/** The part of the GETs that also begin a long poll or a WebSocket. At the usual load, two are then open for each worker. */
const POLL_RATIO = 0.125;
const POLL_MEAN_MS = 8_000;

/** A third of the visitors have a session, and a fifth share one address. Some belong to both groups. */
export const hasSession = (client: number): boolean => Math.floor(client / 5) % 3 === 0;
export const officeAddressOf = (client: number): string | undefined => (client % 5 === 0 ? OFFICE_ADDRESS : undefined);

export const isPoll = ({ path }: Arrival): boolean => path.startsWith(POLLS_PREFIX);

/** The losses of each class are reported, because a balancer may favor most visitors at the cost of a few. */
export const CLASSES: Readonly<Record<string, (arrival: Arrival) => boolean>> = {
  sessions: (arrival) => hasSession(arrival.client) && !isPoll(arrival),
  office: (arrival) => officeAddressOf(arrival.client) !== undefined && !isPoll(arrival),
  POSTs: ({ method }) => method === 'POST',
  'long polls': (arrival) => isPoll(arrival) && !arrival.path.startsWith(SOCKETS_PREFIX),
  WebSockets: ({ path }) => path.startsWith(SOCKETS_PREFIX),
};

/** Turns GETs of the uniform site into one-time links and pages with assets, and adds long polls and WebSockets. PHP gets the same work. */
export function mix(uniform: readonly Arrival[], variant: Variant): Arrival[] {
  const random = new SeededRandom(variant.seed).fork();
  return uniform.flatMap((arrival, index): Arrival[] => {
    if (arrival.method === 'POST' || arrival.client >= CLIENTS_COUNT) return [arrival];
    const isLink = random.chance(LINK_RATIO) && !arrival.path.startsWith('/reports/');
    const assets = Array.from({ length: random.integer(0, ASSETS_MAX_COUNT) }, (_, at) => `${ASSETS_PREFIX}${at}.css`);
    const page = { ...arrival, ...(isLink ? { path: `${LINKS_PREFIX}${index}` } : { assets }) };
    if (!random.chance(POLL_RATIO)) return [page];
    const workMs = Math.ceil(Math.min(POLL_MEAN_MS * (0.5 + random.next()), runMs(variant) - arrival.atMs));
    const path = `${index % 2 === 0 ? POLLS_PREFIX : SOCKETS_PREFIX}${index}`;
    return [page, { ...arrival, path, workMs, timeoutMs: workMs + variant.timeoutMs }];
  });
}
