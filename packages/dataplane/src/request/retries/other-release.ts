/**
 * During a deployment, a page of one release asks for static files that only that release has. A file that one release
 * lacks is therefore requested from the other. Pages and API calls never are, because they may have effects.
 */
import { isFilePath, isMissingFile, type MixedReleases, routeSplit } from '@flotilla/shared';
import type { ResponseHead } from '../../message/head.ts';
import { countersOf } from '../../metrics/route-counters.ts';
import type { Backend, Pool } from '../../routing/table.ts';
import type { Exchange } from '../exchange.ts';
import { isForOneBackend } from '../probe.ts';

/** A deployment that follows an interrupted one has three releases. */
const RELEASES_MAX_COUNT = 3;
/** Images are not among these, because a page can load any URL as one, such as a counter or a logout. */
const FILE_DESTINATIONS = new Set(['script', 'style', 'worker', 'font']);

/** Takes the head of a backend's response. Returns true if the request must be sent again, to `exchange.backend`. */
export function triesOtherRelease(exchange: Exchange, response: ResponseHead): boolean {
  const { selector, engine, pool, path } = exchange;
  const { mixedReleases } = engine.context.table();
  if (mixedReleases.size === 0 && selector.detouredFrom === null) return false;
  const { status } = response;
  const [contentType, location] = [response.field('content-type'), response.field('location')];
  const isFile = asksForFile(exchange);
  const isMissing = isFile && isMissingFile(path, { status, contentType, location });
  const isServed = isFile && !isMissing && (status < 300 || status === 304);
  const mixed = mixedReleases.get(pool?.spec.name ?? '') ?? [];
  const other =
    isMissing && mayRepeat(exchange) && !isForOneBackend(exchange.client.probe) ? findOther(exchange, mixed) : null;
  if (other !== null) selector.beginDetour(other.pool, other.backend);
  // Any other response than the file comes from the client's own server, which knows its session.
  return other !== null || (!isServed && selector.endDetour());
}

/** A wiki has pages such as `/Node.js`, which a browser requests as HTML, and an API has names such as `/files/a.png`. */
export function asksForFile({ head, path }: Exchange): boolean {
  if (head.method !== 'GET' && head.method !== 'HEAD') return false;
  if (FILE_DESTINATIONS.has(head.field('sec-fetch-dest') ?? '')) return true;
  return isFilePath(path) && !/text\/html|application\/json/.test(head.field('accept') ?? '');
}

/** With strict affinity or connection-based authentication, only one backend may ever see the client. */
function mayRepeat({ head, upgradeRequested, own, pool, selector }: Exchange): boolean {
  const isPlain = !head.hasBody && !upgradeRequested && !head.hasConnectionAuth && own === null;
  const { detourBackends, detouredFrom } = selector;
  const mayGoOn = detourBackends === null || (detouredFrom !== null && detourBackends.length < RELEASES_MAX_COUNT);
  return isPlain && pool?.spec.affinity?.strict !== true && mayGoOn;
}

function findOther(exchange: Exchange, mixed: readonly MixedReleases[]): { pool: Pool; backend: Backend } | null {
  const { context } = exchange.engine;
  const nowMs = context.nowMs();
  for (const releases of mixed) {
    const pool = context.table().pools.get(releases.type === 'pools' ? releases.other : releases.pool);
    if (pool === undefined) continue;
    const reachable = candidatesIn(pool, releases, exchange).filter(
      ({ runtime }) => !runtime.locallyDown && runtime.suspectUntilMs <= nowMs,
    );
    const backend = reachable[Math.floor(context.random() * reachable.length)];
    if (backend !== undefined) return { pool, backend };
  }
  return null;
}

/** A backup is left out, because it may be a server that responds to every path with an apology. */
function candidatesIn(pool: Pool, releases: MixedReleases, exchange: Exchange): readonly Backend[] {
  const { backend: first, route, listener, drawnPool } = exchange;
  if (first === null || route === null) return [];
  const visited = exchange.selector.detourBackends ?? [first];
  const inService = pool.backends.filter((backend) => pool.grade(backend).takesNew);
  if (releases.type === 'pools') {
    const isShifted = releases.routes.includes(`${listener.spec.name}/${countersOf(route).id}`);
    const isInSplit = routeSplit(route.spec).some((share) => share.pool === releases.other && share.weight > 0);
    // If filters depend on the pool, the request has not passed those of the other one.
    if (!isShifted || drawnPool !== null || visited.length > 1 || (releases.needsSplit && !isInSplit)) return [];
    const priority = inService.reduce((lowest, { spec }) => Math.min(lowest, spec.priority), Infinity);
    return inService.filter(({ spec }) => spec.priority === priority);
  }
  const releaseOf = ({ id }: Backend): number => releases.releases.findIndex((ids) => ids.includes(id));
  const tried = new Set(visited.flatMap((backend) => (backend.pool === first.pool ? releaseOf(backend) : [])));
  const isOther = (backend: Backend): boolean =>
    !tried.has(releaseOf(backend)) && backend.spec.priority === first.spec.priority;
  const others = inService.filter(isOther);
  if (others.length > 0) return others;
  return releases.leaving
    .flatMap((id) => pool.backend(id) ?? [])
    .filter((backend) => isOther(backend) && pool.grade(backend).keepsSessions);
}
