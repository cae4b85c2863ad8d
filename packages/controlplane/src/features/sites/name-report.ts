/** Decides whether this site can serve a name, by checking each step of a client's path. */
import { failsOpen, gradeBackend, isIpv6, type ListenerSpec, type RoutedVerdict } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from '../configuration/state/index.ts';
import { backendFacts } from '../health/state/index.ts';
import { type Hop, lastHopFor } from './client-path.ts';
import type { ClientPaths } from './client-paths.ts';
import { FAMILIES, inFamily } from './families.ts';
import type { SiteReport } from './message.ts';
import type { NamePath } from './name-path.ts';
import type { SiteName } from './plan.ts';
import { FAILS_OPEN } from './ranking.ts';

type NameReport = SiteReport['names'][string];

interface Sources {
  readonly state: ReadonlyState;
  readonly paths: ClientPaths;
  /** The last reports of the other sites. */
  readonly others: readonly SiteReport[];
  readonly localVerdict: (pool: string, id: string) => RoutedVerdict | undefined;
}

export function nameReport(sources: Sources, name: SiteName, addresses: readonly string[]): NameReport {
  const checked = addresses.map((address) => {
    const path = sources.paths.path(name, address);
    return { address, path, problem: pathProblem(sources, name, path) || shortageOf(sources, name, path) };
  });
  const working = checked.filter(({ problem }) => problem === '');
  // Other sites would give empty answers for a family that the report has no address of.
  const lost = checked.find(({ address }) => !working.some((item) => isIpv6(item.address) === isIpv6(address)));
  const shortFamily = FAMILIES.find((family) =>
    checked.every(({ address, problem }) => problem === '' || inFamily([address], family).length > 0),
  );
  const hops = checked.flatMap(({ path }) => checkedHops(path));
  const hasCertificate = (host: string): boolean =>
    hops.some((hop) => hop.host === host && hop.terminatesTls && isCertified(sources, hop.listener, host));
  const doubt = checked.find(({ path }) => path.doubt !== '')?.path.doubt;
  return {
    shortage: lost?.problem ?? '',
    ...(lost && working.length > 0 && shortFamily && { shortFamily }),
    addresses: lost === undefined ? working.map(({ address }) => address) : addresses,
    checkPort: name.checkPort,
    hasRoute: checked.some(({ path }) => path.visits.some((item) => lastHopFor(item, name.name)?.route === 'named')),
    hasCertificate: hasCertificate(name.name),
    ...(name.hosts && { certifiedHosts: name.hosts.filter(hasCertificate) }),
    ...(doubt !== undefined && { doubt }),
  };
}

/** Leaves out the plain listeners that only redirect, because they need neither a certificate nor a pool. */
function checkedHops({ visits }: NamePath): Hop[] {
  return visits.flatMap(({ earlier, last }) => [...earlier.filter(({ terminatesTls }) => terminatesTls), last]);
}

function isCertified({ state, paths }: Sources, listener: ListenerSpec, host: string): boolean {
  const { isNamed, untilMs } = paths.coverage(state, listener, host);
  return isNamed && untilMs > Date.now();
}

function pathProblem(sources: Sources, record: SiteName, path: NamePath): string {
  const { state, paths } = sources;
  const { name, hosts } = record;
  const others = sources.others.flatMap(({ names }) => (Object.hasOwn(names, name) ? (names[name] ?? []) : []));
  for (const hop of checkedHops(path)) {
    const { listener, host, route, terminatesTls } = hop;
    if (terminatesTls && paths.coverage(state, listener, host).untilMs <= Date.now())
      return `listener ${listener.name} has no valid certificate for ${host}`;
    if (hosts !== undefined && route === 'none') return `listener ${listener.name} has no route for ${host}`;
    // If another site has a route or a certificate for the name itself, clients do not only use aliases.
    if (path.lacksRoute && (listener.routes.length === 0 || others.some(({ hasRoute }) => hasRoute)))
      return `listener ${listener.name} has no route for ${name}`;
    const subject = hosts === undefined ? name : host;
    const isExpected = others.some(({ hasCertificate, certifiedHosts }) =>
      subject === name ? hasCertificate : certifiedHosts?.includes(subject),
    );
    if (isExpected && lacksCertificate(sources, hop, subject)) return `it has no valid certificate for ${subject}`;
  }
  return '';
}

/** Applies to a plain listener too, because the other site redirects its clients to HTTPS, and they may then come here. */
function lacksCertificate(sources: Sources, { listener, terminatesTls }: Hop, host: string): boolean {
  if (!terminatesTls && listener.protocol !== 'http') return false;
  return !(terminatesTls ? [listener] : sources.paths.listeners).some((item) => isCertified(sources, item, host));
}

/** Other sites parse this text, to distinguish too few backends from none. */
function shortageOf(sources: Sources, { pool: recorded, minHealthy }: SiteName, { visits }: NamePath): string {
  const routed = visits.flatMap(({ last }) => last.pools);
  const pools = routed.length > 0 || recorded === null ? routed : [recorded];
  // A backend that awaits its check counts, so that the moment between two steps of a deployment moves no clients.
  const counts = pools.map((pool) => ({ pool, count: usableCount(sources, pool, minHealthy, 'unchecked') }));
  const [worst] = counts.sort((a, b) => a.count - b.count);
  if (worst === undefined || worst.count >= minHealthy) return '';
  const { pool, count } = worst;
  const text = `pool ${pool} has ${count} healthy ${count === 1 ? 'backend' : 'backends'} and needs ${minHealthy}`;
  const row = sources.state.pools.get(pool);
  const usesFailed = count === 0 && row !== undefined && failsOpen(row) && usableCount(sources, pool, 1, 'all') > 0;
  return usesFailed ? text + FAILS_OPEN : text;
}

function usableCount(
  { state, localVerdict }: Sources,
  pool: string,
  enough: number,
  fallback: 'unchecked' | 'all',
): number {
  const row = state.pools.get(pool);
  let count = 0;
  for (const id of row === undefined ? [] : backendIds(state, row)) {
    const { takesNew } = gradeBackend(backendFacts(state, backendKey(pool, id), localVerdict(pool, id)), fallback);
    if (takesNew && ++count >= enough) break;
  }
  return count;
}
