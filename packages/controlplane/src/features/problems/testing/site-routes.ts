/** The routes of a few sites, and reports of their traffic as a proxy thread sends them. */
import { type CountedResponse, ROUTE_COUNT, ROUTE_COUNTS_LENGTH, type RouteCounts, routeId } from '@flotilla/shared';
import { compileRouting } from '../../../state-machine/index.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { RouteIndex } from '../route-index.ts';

const routes = [
  { match: { host: 'shop.test', pathPrefix: '/old' }, redirect: { path: '/new' } },
  { match: { host: 'shop.test', pathPrefix: '/api' }, pool: 'b' },
  { match: { host: 'shop.test' }, pool: 'a' },
  { match: { host: '*.blog.test' }, pool: 'a' },
  { pool: 'b' },
];
export const [REDIRECT, API, SHOP, BLOG, OTHERS, DB] = [0, 1, 2, 3, 4, -1];

const log = new TestLog();
log.join('n1');
const document = {
  listeners: [
    { name: 'web', port: 80, protocol: 'http', routes },
    { name: 'db', port: 5432, protocol: 'tcp', routes: [{ pool: 'a' }] },
  ],
  pools: ['a', 'b'].map((name) => ({ name, backends: [{ id: 'b1', address: '10.0.0.1:80' }] })),
};
log.run({ type: 'config.replace', document });
const { listeners } = compileRouting(log.state);

export const routeIndex = new RouteIndex(listeners);

const keys = listeners.flatMap(({ name, routes: own }) => own.map((route) => `${name}/${routeId(route)}`));
export const keyOf = (route: number): string => keys.at(route) ?? '';

/** By default, a response is a success of the route's pool. */
export function responsesOf(
  route: number,
  given: readonly Partial<CountedResponse>[],
  requestsCount = given.length,
): RouteCounts {
  const key = keyOf(route);
  const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
  counts[ROUTE_COUNT.requests] = requestsCount;
  counts[ROUTE_COUNT.redirects] = route === REDIRECT ? requestsCount : 0;
  const usual: CountedResponse = {
    route: key,
    pool: routeIndex.ofKey(key)?.pools[0] ?? '',
    backend: 'b1',
    group: 'GET /',
    client: '10.0.0.9',
    result: 'success',
    outcome: 'success',
    hiddenBy: null,
    isSequel: false,
    weight: 1,
  };
  const responses = given.map((fields) => ({ ...usual, ...fields }));
  return { keys: [key], counts, responses, names: [''], listeners: {}, revision: 1 };
}
