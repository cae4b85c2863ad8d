/** The complete graph behind the map: every address, listener, route, pool and backend, with the links between them. */
import type {
  AddressPlacement,
  ApiResponse,
  ResourceOwner,
  Topology,
  TopologyBackend,
  TopologyListener,
  TopologyPool,
  TopologyRoute,
} from '@flotilla/shared/api';
import { nameOf } from '../../cluster/backend-names.ts';
import { ALL_REQUESTS, responseText } from '../../cluster/route-text.ts';
import { backendKey } from '../../cluster/health.ts';

export type Steering = Pick<ApiResponse<'GET /v1/steering'>, 'addresses' | 'dns' | 'nodes'>;

type Subject =
  | { readonly kind: 'address'; readonly virtual: AddressPlacement | null; readonly dnsNames: readonly string[] }
  | { readonly kind: 'listener'; readonly listener: TopologyListener }
  | { readonly kind: 'route'; readonly listener: TopologyListener; readonly route: TopologyRoute }
  | { readonly kind: 'pool'; readonly pool: TopologyPool }
  | { readonly kind: 'backend'; readonly pool: TopologyPool; readonly backend: TopologyBackend };

interface Description {
  /** Stays the same across configuration changes. */
  readonly id: string;
  readonly title: string;
  readonly note: string;
  readonly owner: ResourceOwner | undefined;
}

export interface Part extends Description {
  readonly subject: Subject;
  /** The position in `Graph.parts`. Data that changes often is kept in arrays with the same positions. */
  readonly index: number;
  readonly inputs: Part[];
  readonly outputs: Part[];
}

export type Kind = Subject['kind'];

export interface Graph {
  /** Each part comes after all its inputs. */
  readonly parts: readonly Part[];
  readonly byKind: Readonly<Record<Kind, readonly Part[]>>;
  readonly byId: ReadonlyMap<string, Part>;
}

export const listenerId = (name: string): string => `listener:${name}`;
export const routeId = (listener: string, key: string): string => `route:${listener}/${key}`;
export const poolId = (name: string): string => `pool:${name}`;
export const backendId = (pool: string, id: string): string => `backend:${backendKey(pool, id)}`;

const ipOf = ({ address }: Pick<AddressPlacement, 'address'>): string => address.replace(/\/\d+$/, '');

/** Returns the share of a route's requests that a pool gets, from 0 to 1. */
export const shareOf = ({ pools }: TopologyRoute, name: string): number =>
  pools.reduce((sum, { pool, percent }) => (pool === name ? sum + percent / 100 : sum), 0);

function routeTitle({ host, path, conditions }: TopologyRoute): string {
  if (host === null) return path ?? (conditions.length === 0 ? ALL_REQUESTS : conditions.join(', '));
  return path?.startsWith('~') === true ? `${host} ${path}` : `${host}${path ?? ''}`;
}

function routeNote({ host, path, conditions, action, response, pools }: TopologyRoute): string {
  const targets = pools.map(({ pool, percent }) => (pools.length === 1 ? pool : `${pool} ${percent} %`));
  const outcome = response === '' ? `→ ${targets.join(', ')}` : `${action} ${responseText({ response })}`;
  const isInTitle = host === null && path === null;
  return isInTitle || conditions.length === 0 ? outcome : `${conditions.join(', ')} ${outcome}`;
}

class Builder implements Graph {
  readonly parts: Part[] = [];
  readonly byKind: Record<Kind, Part[]> = { address: [], listener: [], route: [], pool: [], backend: [] };
  readonly byId = new Map<string, Part>();

  add({ id, title, note, owner }: Description, subject: Subject, inputs: Part[]): Part {
    const part: Part = { id, title, note, owner, subject, index: this.parts.length, inputs, outputs: [] };
    this.parts.push(part);
    this.byKind[subject.kind].push(part);
    this.byId.set(id, part);
    for (const input of inputs) input.outputs.push(part);
    return part;
  }
}

/** Adds the virtual addresses, and one part for the other addresses of each listener. Returns them by listener. */
function addAddresses(graph: Builder, listeners: readonly TopologyListener[], steering: Steering): Part[][] {
  const pairs = steering.dns.flatMap(({ name, answers, standby, missing }) =>
    [...answers, ...standby, ...missing].map((target) => ({ name, target })),
  );
  const byTarget = Map.groupBy(pairs, ({ target }) => target);
  const namesOf = (targets: readonly string[]): string[] => [
    ...new Set(targets.flatMap((target) => byTarget.get(target) ?? []).map(({ name }) => name)),
  ];
  const virtualParts = new Map<string, Part>();
  for (const virtual of steering.addresses) {
    const dnsNames = namesOf([virtual.name, ipOf(virtual)]);
    const note = dnsNames.join(', ') || virtual.name;
    const description = { id: `address:${virtual.name}`, title: ipOf(virtual), note, owner: undefined };
    virtualParts.set(virtual.name, graph.add(description, { kind: 'address', virtual, dnsNames }, []));
  }
  const namesOfNodes = namesOf(steering.nodes.map(({ id }) => id));
  return listeners.map(({ name, ports, addresses, virtualAddresses }) => {
    const parts = virtualAddresses.flatMap((address) => virtualParts.get(address) ?? []);
    const others = addresses.filter((ip) => !parts.some(({ title }) => title === ip));
    if (parts.length > 0 && others.length === 0) return parts;
    const dnsNames = others.length === 0 ? namesOfNodes : namesOf(others);
    const title = others.map((ip) => `${ip.includes(':') ? `[${ip}]` : ip}:${ports}`).join(', ') || `*:${ports}`;
    const note = dnsNames.join(', ') || (others.length === 0 ? 'all addresses' : 'bind address');
    const description = { id: `port:${name}`, title, note, owner: undefined };
    return [...parts, graph.add(description, { kind: 'address', virtual: null, dnsNames }, [])];
  });
}

const NO_STEERING: Steering = { addresses: [], dns: [], nodes: [] };

export function buildGraph({ listeners, pools }: Topology, steering = NO_STEERING): Graph {
  const graph = new Builder();
  const addresses = addAddresses(graph, listeners, steering);
  const routesByPool = new Map(pools.map(({ name }): [string, Part[]] => [name, []]));
  for (const [position, listener] of listeners.entries()) {
    const { name, protocol, ports, owner } = listener;
    const description = { id: listenerId(name), title: name, note: `${protocol} ${ports}`, owner };
    const parent = graph.add(description, { kind: 'listener', listener }, addresses[position] ?? []);
    for (const route of listener.routes) {
      const text = { id: routeId(name, route.key), title: routeTitle(route), note: routeNote(route) };
      const part = graph.add({ ...text, owner: route.owner }, { kind: 'route', listener, route }, [parent]);
      for (const { pool } of route.pools) {
        const routes = routesByPool.get(pool);
        if (routes?.at(-1) !== part) routes?.push(part);
      }
    }
  }
  for (const pool of pools) {
    const { name, owner } = pool;
    const routes = routesByPool.get(name) ?? [];
    const note = routes.length === 0 ? 'no route' : pool.algorithm;
    const parent = graph.add({ id: poolId(name), title: name, note, owner }, { kind: 'pool', pool }, routes);
    for (const backend of pool.backends) {
      const title = nameOf(backend);
      const description = { id: backendId(name, backend.id), title, note: title === backend.id ? backend.address : '' };
      graph.add({ ...description, owner: backend.owner ?? owner }, { kind: 'backend', pool, backend }, [parent]);
    }
  }
  return graph;
}

/** Returns the parts and everything that can be reached from them in one direction. */
export function reachable(parts: Iterable<Part>, direction: 'inputs' | 'outputs'): Set<Part> {
  const found = new Set(parts);
  // The iteration also visits the parts that it adds.
  for (const part of found) for (const next of part[direction]) found.add(next);
  return found;
}

/** Returns all parts on the paths that lead through the given ones. */
export const pathsThrough = (parts: readonly Part[]): Set<Part> =>
  reachable(parts, 'inputs').union(reachable(parts, 'outputs'));
