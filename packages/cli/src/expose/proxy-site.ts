/** The edit of `flotilla proxy`. Its route is for all hosts, which no app can have, so only its pool is expanded. */
import { isDeepStrictEqual } from 'node:util';
import { EXIT, formatHostPort } from '@flotilla/shared';
import {
  type Document,
  freeName,
  isAddress,
  isForHost,
  isPoolShared,
  type Listener,
  mainPoolOf,
  namesOf,
  type Route,
  withItem,
  withSiteDefaults,
} from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import { mainRouteOf, remainderOf } from './main-route.ts';
import { type Backends, newPool, withBackends } from './pool.ts';
import { whyNothingIsVerified } from './unused-options.ts';

const ALL_HOSTS = '*';

interface Edit {
  readonly document: Document;
  readonly warnings: readonly string[];
}

export function proxyAll(current: Document, port: number, backends: Backends): Edit {
  const listener = listenerOn(current, port);
  const found = mainRouteOf(listener, ALL_HOSTS);
  const previous = current.pools.find(({ name }) => name === found?.pool);
  const free = freeName('app', namesOf(current.pools));
  const { name: kept, ...settings } = withBackends(previous ?? newPool(free), backends);
  const isChanged = !isDeepStrictEqual({ name: kept, ...settings }, previous);
  // Other sites keep their backends, so the proxy gets a copy of a shared pool.
  const pool = isChanged && isPoolShared(current, kept, ALL_HOSTS) ? free : kept;
  const own = mainPoolOf({ ...settings, app: pool, hosts: [] }, pool);
  const pools = own === null ? [] : [withSiteDefaults(own, [])];
  const main = withHostRewrite(found?.pool ? found : remainderOf(found), previous?.backends ?? [], backends);
  const routes = listener.routes.map((route) => {
    if (route === found) return { ...main, pool };
    return isForHost(route, ALL_HOSTS) && route.pool === kept ? { ...route, pool } : route;
  });
  if (found === undefined) routes.push({ ...main, pool });
  const listeners = withItem(current.listeners, { ...listener, routes });
  const document = { ...current, listeners, pools: pools.reduce(withItem, current.pools) };
  const unused = backends.skipVerify === true ? whyNothingIsVerified(settings) : null;
  return { document, warnings: unused === null ? [] : [`--skip-verify has no effect, because ${unused}`] };
}

function listenerOn({ listeners }: Document, port: number): Listener {
  const onPort = listeners.filter((item) => item.port === port && item.protocol !== 'udp');
  const found = onPort.find(({ addresses = [] }) => addresses.length === 0) ?? onPort[0];
  if (found === undefined) return { name: freeName('http', namesOf(listeners)), port, protocol: 'http', routes: [] };
  if (found.protocol === 'http') return found;
  const owner = `the ${found.protocol} listener ${found.name}`;
  throw new CliError(EXIT.failure, `port ${port} belongs to ${owner}; choose another port`);
}

/** An https server rejects a Host that differs from its name, such as the localhost:8080 of our clients. */
function withHostRewrite(route: Route, previous: readonly { readonly address: string }[], { to }: Backends): Route {
  const [first, ...others] = to;
  const isNamed = first?.scheme === 'https' && !isAddress(first.host) && others.length === 0;
  const wanted = isNamed ? authority(formatHostPort(first)) : null;
  const rewritten = route.rewrite?.host ?? null;
  const isOurs = rewritten === null || previous.some(({ address }) => authority(address) === rewritten);
  return isOurs && wanted !== rewritten ? { ...route, rewrite: { ...route.rewrite, host: wanted } } : route;
}

const authority = (address: string): string => address.replace(/:443$/, '');
