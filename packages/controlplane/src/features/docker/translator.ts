/** Turns the containers of one engine into pools, endpoints and routes. */
import { BRIDGE_TAG, machineId, resourceName } from '../providers/index.ts';
import type { Endpoint, Problem, Resource } from '../providers/state/index.ts';
import { addressOf, checkProject, type ContainerAddress, type Host } from './address.ts';
import type { ContainerSummary } from './engine.ts';
import type { Container } from './inventory.ts';
import { ContainerError, intendedRoutes, type LabelledRoute, type Labels, optsIn, parseLabels } from './labels.ts';

/** How long a pool and its routes outlive their last container, so that requests get 503 instead of another route. */
export const KEEP_EMPTY_MS = 600_000;
const EMPTY_POOLS_MAX_COUNT = 1_000;
/** Greater than the length of any host or path, and than any other number in the sort key of a route. */
const ORDER_BASE = 9_999;
/** The order of routes with equal conditions. */
const RANKS = { running: 0, stopped: 1, invalid: 2 };

interface Translation {
  readonly resources: Resource[];
  readonly problems: Problem[];
}

interface Service {
  readonly health: Labels['health'];
  readonly isRunning: boolean;
  readonly routes: Map<string, LabelledRoute>;
  /** By address. */
  readonly endpoints: Map<string, Endpoint>;
  readonly seenAtMs: number;
}

export class Translator {
  /** The result of the previous call, by pool. */
  #services = new Map<string, Service>();

  translate(containers: readonly Container[], host: Host, nowMs: number): Translation {
    const services = new Map<string, Service>();
    const problems: Problem[] = [];
    const refusals = new Map<string, Resource>();
    for (const container of containers.toSorted(byPrecedence)) {
      if (!optsIn(container.summary.Labels ?? {})) continue;
      try {
        checkProject(container.summary, container.owner, host);
        addContainer(services, { ...container, labels: labelsOf(container, refusals) }, host, nowMs);
      } catch (error) {
        if (!(error instanceof ContainerError)) throw error;
        if (isRunning(container))
          problems.push({ object: `container ${nameOf(container.summary)}`, reason: error.message });
      }
    }
    const emptied = [...this.#services]
      .filter(([pool, { seenAtMs }]) => !services.has(pool) && nowMs - seenAtMs < KEEP_EMPTY_MS)
      .slice(0, EMPTY_POOLS_MAX_COUNT);
    for (const [pool, service] of emptied) services.set(pool, { ...service, isRunning: false, endpoints: new Map() });
    this.#services = services;
    const resources = [...services].flatMap(([pool, service]) => resourcesOf(pool, withCheckHost(service)));
    return { resources: [...resources, ...refusals.values()], problems };
  }
}

/** The first container of a pool defines its health check: the newest one that runs. */
function byPrecedence(a: Container, b: Container): number {
  return (
    Number(isRunning(b)) - Number(isRunning(a)) ||
    b.summary.Created - a.summary.Created ||
    (a.summary.Id < b.summary.Id ? -1 : 1)
  );
}

/** If a label is invalid, adds routes that respond with 503 before it throws, so that no other site gets the requests. */
function labelsOf(container: Container, refusals: Map<string, Resource>): Labels {
  const raw = container.summary.Labels ?? {};
  try {
    return parseLabels(raw, nameOf(container.summary));
  } catch (error) {
    for (const labelled of isRunning(container) ? intendedRoutes(raw) : []) {
      const { listener, host, path } = labelled;
      const order = orderOf(labelled, RANKS.invalid);
      const name = resourceName('invalid', listener, host ?? '', path ?? '', order);
      const route = { match: matchOf(labelled), respond: { status: 503, body: 'Service Unavailable\n' } };
      refusals.set(name, {
        kind: 'route',
        name,
        object: 'containers with invalid labels',
        value: { listener, order, route },
      });
    }
    throw error;
  }
}

function addContainer(
  services: Map<string, Service>,
  container: Container & { readonly labels: Labels },
  host: Host,
  nowMs: number,
): void {
  const { summary, owner, isStopping, labels } = container;
  const name = nameOf(summary);
  const service: Service = services.get(labels.pool) ?? {
    health: labels.health,
    isRunning: isRunning(container),
    routes: new Map(),
    endpoints: new Map(),
    seenAtMs: nowMs,
  };
  services.set(labels.pool, service);
  // A stopped container of an earlier deployment must not keep its routes alive.
  if (service.isRunning && !isRunning(container)) return;
  for (const route of labels.routes) service.routes.set(JSON.stringify(route), route);
  if (!isRunning(container)) return;

  let found: ContainerAddress;
  try {
    found = addressOf(summary, owner, labels, host);
  } catch (error) {
    // The engine disconnects a container just before it lists it as stopped.
    if (isStopping) return;
    throw error;
  }
  const { address, isOnBridge } = found;
  const isHealthy = !/\((unhealthy|health: starting|starting)\)/.test(summary.Status);
  if (!isHealthy || service.endpoints.get(address)?.state === 'ready') return;
  const state = isStopping ? 'terminating' : 'ready';
  const tags = { container: name, ...(isOnBridge && { [BRIDGE_TAG]: machineId() }) };
  service.endpoints.set(address, { address, state, weight: labels.weight, tags });
}

/** Servers such as Django and Rails refuse a request that names their address instead of their site. */
function withCheckHost(service: Service): Service {
  const { health, routes } = service;
  const host = routes.values().find((route) => route.host !== null && !route.host.startsWith('*'))?.host;
  return health.protocol === 'http' && host ? { ...service, health: { ...health, host } } : service;
}

/** Nothing here depends on the node, so that the equal resources of several nodes become one. */
function resourcesOf(pool: string, service: Service): Resource[] {
  const object = `containers of ${pool}`;
  const endpoints = [...service.endpoints.values()].toSorted((a, b) => (a.address < b.address ? -1 : 1));
  const routes = Array.from(service.routes.values(), (labelled): Resource => {
    const { listener, host, path } = labelled;
    const order = orderOf(labelled, service.isRunning ? RANKS.running : RANKS.stopped);
    const match = matchOf(labelled);
    const name = resourceName(pool, listener, host ?? '', path ?? '', order);
    return { kind: 'route', name, object, value: { listener, order, route: { match, pool } } };
  });
  return [
    { kind: 'pool', name: pool, object, value: { health: service.health } },
    { kind: 'endpoints', name: pool, object, value: endpoints },
    ...routes,
  ];
}

function matchOf({ host, path }: LabelledRoute): { host?: string; pathPrefix?: string } {
  return { ...(host === null ? {} : { host }), ...(path === null ? {} : { pathPrefix: path }) };
}

/**
 * Exact hosts come before wildcards, and longer ones first; then longer paths. Among equal routes, one with running
 * containers wins, so that a renamed service takes over at once, also from another engine.
 */
function orderOf({ host, path }: LabelledRoute, stateRank: number): string {
  const hostRank = host === null ? ORDER_BASE : host.startsWith('*') ? ORDER_BASE - host.length : 0;
  const ranks = [hostRank, ORDER_BASE - (path?.length ?? 0), stateRank];
  return ranks.map((rank) => String(rank).padStart(String(ORDER_BASE).length, '0')).join('/');
}

function isRunning({ summary }: Container): boolean {
  return summary.State === 'running';
}

/** Links add names such as `/other/alias`. */
function nameOf({ Names, Id }: ContainerSummary): string {
  return Names?.find((name) => name.lastIndexOf('/') === 0)?.slice(1) ?? Id;
}
