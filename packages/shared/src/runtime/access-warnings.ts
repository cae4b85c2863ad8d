/** Turns the findings about routes and backends into the warnings for a change, or for a single configuration. */
import type { ErrorDetail } from '../errors.ts';
import { type AccessView, BackendAnalysis, hasSameSocket, type Opening } from './backend-findings.ts';
import { type Arrival, type ServingListener } from './entrances.ts';
import { exampleText } from './example-requests.ts';
import { routeFindings } from './route-findings.ts';

export type { AccessView };

interface AnyPool {
  readonly health?: { readonly path?: string };
  readonly backends?: readonly { readonly address: string }[];
  readonly discover?: { readonly name: string; readonly port?: number | null } | null;
}

/** A valid configuration without short forms. It may lack its defaults. */
export interface AccessDocument {
  readonly listeners: readonly ServingListener[];
  readonly pools: readonly (AnyPool & { readonly name: string })[];
}

export interface ChangeScope {
  /** The pools whose backends may have changed. By default, all are compared. */
  readonly changedPools?: Iterable<string>;
  /** Selects the listeners whose problems are reported even if the change has not caused them. */
  readonly reviews?: (listener: string) => boolean;
}

const OPENINGS_MAX_COUNT = 20;

export function addressIdentity(address: string): string {
  const lower = address.toLowerCase();
  return lower.startsWith('localhost:') ? lower.replace('localhost', '127.0.0.1') : lower;
}

/** Returns texts that are equal for the backends that two pools share. */
export function backendIdentities({ backends = [], discover }: AnyPool): string[] {
  const identities = backends.map(({ address }) => addressIdentity(address));
  if (discover) identities.push(`${discover.name.toLowerCase()}:${discover.port ?? ''}`);
  return identities;
}

export function accessView({ listeners, pools }: AccessDocument): AccessView {
  const backends = new Map(pools.map((pool) => [pool.name, backendIdentities(pool)]));
  const paths = new Map(pools.map(({ name, health }) => [name, health?.path]));
  return {
    listeners,
    pools: () => backends.keys(),
    backendsOf: (pool) => backends.get(pool) ?? [],
    checkedPath: (pool) => paths.get(pool),
  };
}

/** Returns the warnings that need no previous configuration. */
export const documentWarnings = (document: AccessDocument): ErrorDetail[] =>
  changeWarnings(accessView({ listeners: [], pools: [] }), accessView(document), { reviews: () => true });

/**
 * Returns the warnings about hidden routes, and about requests that lose an access rule, under their own URL or under
 * another that leads to the same backend. The paths are those of `after`, such as `listeners[1].routes[4]`.
 */
export function changeWarnings(before: AccessView, after: AccessView, scope: ChangeScope = {}): ErrorDetail[] {
  const { changedPools = after.pools(), reviews = () => false } = scope;
  const warnings: ErrorDetail[] = [];
  const pathOf = (listener: ServingListener, at: number): string =>
    `listeners[${after.listeners.indexOf(listener)}].routes[${at}]`;
  /** One warning is enough for a route, for a rule of a whole listener, and for a URL on several ports. */
  const reported = new Set<string>();

  for (const listener of after.listeners) {
    const previous =
      before.listeners.find(({ name }) => name === listener.name) ??
      before.listeners.find((other) => hasSameSocket(other, listener));
    if (previous === listener && !reviews(listener.name)) continue;
    const options = { scope: reviews(listener.name) ? 'all' : 'changed', allowsOtherSites: true } as const;
    for (const { kind, at, message } of routeFindings(listener, previous, options)) {
      warnings.push({ path: pathOf(listener, at), message });
      if (kind === 'lost') reported.add(pathOf(listener, at));
    }
  }

  const report = (openings: Iterable<Opening>, messageOf: (opening: Opening) => string): void => {
    let count = 0;
    for (const opening of openings) {
      const { listener, at } = opening.open.entrance;
      const path = pathOf(listener, at);
      const { request } = opening.open;
      const subject = `${opening.rule.label} ${opening.rule.isGate ? listener.name : request.host + request.path}`;
      if (reported.has(path) || reported.has(subject)) continue;
      reported.add(path).add(subject);
      warnings.push({ path, message: messageOf(opening) });
      if (++count === OPENINGS_MAX_COUNT) return;
    }
  };
  const analysis = new BackendAnalysis();
  report(analysis.openings(before, after, changedPools), lossMessage);
  if (analysis.isExhausted)
    warnings.push({ path: 'listeners', message: 'have too many similar routes to check all for lost access rules' });
  if (after.listeners.some(({ name }) => reviews(name))) {
    const unequal = analysis.unequalSchemes(after).filter(({ open, closed }) => {
      return reviews(open.entrance.listener.name) || reviews(closed.entrance.listener.name);
    });
    report(unequal, schemeMessage);
  }
  return warnings;
}

export const urlOf = ({ request, entrance: { listener } }: Arrival): string =>
  exampleText(request, listener.protocol, listener.port);

function lossMessage({ open, closed, rule }: Opening): string {
  const start = `serves ${urlOf(open)} without the ${rule.label} that has protected`;
  if (urlOf(open) === urlOf(closed)) return `${start} it so far`;
  return `${start} the same backend at ${urlOf(closed)}; add that rule here too, unless this is meant to be open`;
}

function schemeMessage({ open, closed, rule }: Opening): string {
  const redirect = open.entrance.listener.protocol === 'http' ? ', or redirect to HTTPS' : '';
  return `serves ${urlOf(open)} without the ${rule.label} that protects ${urlOf(closed)}; add that rule here too${redirect}`;
}
