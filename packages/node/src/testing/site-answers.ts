/** The sites of the property test of apps, and how the router of the data plane treats their requests. */
import { type AppLog, compileRouting } from '@flotilla/controlplane/testing';
import { explain } from '@flotilla/dataplane/table';
import type { ListenerSpec, RoutingSnapshot } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/runtime';

/** The hosts that each author may use. The site of `legacy` begins in the cluster's file. */
export const HOSTS: Readonly<Record<string, readonly string[]>> = {
  shop: ['shop.test', 'www.shop.test', 'shop.w.test'],
  blog: ['blog.w.test', 'blog.test'],
  wild: ['*.w.test', 'w.test'],
  deep: ['*.d.w.test'],
  legacy: ['legacy.test'],
};
export const APPS = Object.keys(HOSTS);
export const PLAIN_SITES = ['plain.w.test', 'default.test'];
export const ALL_HOSTS = [...Object.values(HOSTS).flat(), ...PLAIN_SITES];
export const PATHS = ['/', '/api/v', '/admin', '/extra'];

export interface Answer {
  readonly action: string;
  readonly backends: readonly string[];
  readonly filters: readonly string[];
  readonly certificate: string | undefined;
}

/** An independent statement of the rule in docs/tls.md: what is assigned, an exact name, then a wildcard, then the first. */
function certificateOf({ certificates }: RoutingSnapshot, { tls }: ListenerSpec, site: string): string | undefined {
  const host = site.replace('*', 'any');
  const namesOf = (name: string) =>
    certificateFacts(certificates.find((item) => item.name === name)!.certPem)!.dnsNames;
  const withName = (wanted: string) =>
    tls?.certificates.find((name) => tls.reserved?.[name] === undefined && namesOf(name).includes(wanted));
  return tls?.assigned?.[site]?.[0] ?? withName(host) ?? withName(host.replace(/^[^.]+/, '*')) ?? tls?.certificates[0];
}

/** Returns the answers for each host on each port on which it has routes, by keys such as `shop.test 443 /admin`. */
function readAnswers(log: AppLog): Map<string, Answer> {
  const snapshot = compileRouting(log.state);
  // A filter that responds would hide the action and the backends of its route.
  const unfiltered: RoutingSnapshot = {
    ...snapshot,
    listeners: snapshot.listeners.map((listener) => ({
      ...listener,
      routes: listener.routes.map((route) => ({ ...route, filters: [] })),
    })),
  };
  const answers = new Map<string, Answer>();
  for (const listener of snapshot.listeners)
    for (const site of ALL_HOSTS.filter((host) => listener.routes.some(({ match }) => match.host === host)))
      for (const path of PATHS) {
        const host = site.replace('*', 'any');
        const request = { listener: listener.name, host, path, method: 'GET', clientIp: '10.9.9.9', headers: [] };
        const { filters } = explain(snapshot, request)!;
        const { action, pools, refusal } = explain(unfiltered, request)!;
        const backends = snapshot.pools
          .filter(({ name }) => pools.some(({ pool }) => pool === name))
          .flatMap((pool) => pool.backends);
        answers.set(`${site} ${listener.port} ${path}`, {
          action: action?.type ?? refusal,
          backends: backends.map(({ port, weight, state }) => `${port} ${weight} ${state}`),
          filters: filters.filter(({ applies }) => applies).map(({ name }) => name),
          certificate: certificateOf(snapshot, listener, site),
        });
      }
  return answers;
}

export const answersFor = (answers: ReadonlyMap<string, Answer>, hosts: readonly string[]) =>
  Object.fromEntries([...answers].filter(([key]) => hosts.includes(key.split(' ')[0]!)));

const latest = new WeakMap<AppLog, { readonly revision: number; readonly answers: ReadonlyMap<string, Answer> }>();

/** Like `readAnswers`, but computes them once for each revision. */
export function answersOf(log: AppLog): ReadonlyMap<string, Answer> {
  const { revision } = log.state.meta;
  if (latest.get(log)?.revision !== revision) latest.set(log, { revision, answers: readAnswers(log) });
  return latest.get(log)!.answers;
}
