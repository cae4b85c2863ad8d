/** The options of a test cluster, and its default configurations. */
import type { BackendThread } from '@flotilla/cli/testing';
import type { ClusterLan } from './cluster-lan.ts';

/** The configured port of listener `web` on loopback. Each node adds its own port offset. */
export const WEB_PORT = 8080;

/** Frequent snapshots make a restarting node load a snapshot and a log tail, as in a long-running cluster. */
export const TEST_SETTINGS = { FLOTILLA_SNAPSHOT_EVERY: '300' } as const;

/**
 * Detects a dead backend in two seconds. With a lower threshold, a stall on a busy machine would mark backends down.
 */
export const TEST_HEALTH = { path: '/ready', intervalMs: 500, timeoutMs: 500, unhealthyAfter: 4, healthyAfter: 2 };

/** A listener for a LAN that redirects, so it needs no backend. */
export const REDIRECTING = { name: 'web', port: 80, protocol: 'http', routes: [{ redirect: { path: '/there' } }] };

export type Variables = Readonly<Record<string, string>>;

export interface DocumentOptions {
  /** The configuration. Replaces the default of listener `web` and pool `api`. */
  readonly document?: object | ((backends: readonly BackendThread[]) => object);
  /** Merged into pool `api` of the default configuration. */
  readonly pool?: Readonly<Record<string, unknown>>;
}

export interface ClusterOptions extends DocumentOptions {
  /** The number of nodes, which are named n1, n2 and so on. The default is three. */
  readonly nodes?: number;
  /** The names of the nodes, instead of their number. */
  readonly ids?: readonly string[];
  /** The number of sample backends, which listen on loopback. The default is three, or none on a LAN. */
  readonly backends?: number;
  readonly proxyThreads?: number;
  /** Additional settings for every node. */
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly env?: Variables;
  /** Additional environment variables for one node. `directory` is the cluster's temporary directory. */
  readonly envOf?: (id: string, directory: string) => Variables;
  /** The checkout that sets the nodes up and runs them. */
  readonly code?: string;
  /**
   * With `relays`, the nodes reach each other through `Cluster.relays`. These run in the test's thread, which must
   * therefore never block for an election timeout. With `lan`, which needs root, each node has a machine of its name
   * in `Cluster.lan`. Several clusters can share an existing LAN.
   */
  readonly network?: 'loopback' | 'relays' | 'lan' | ClusterLan;
  /** Further machines on the LAN. */
  readonly machines?: readonly string[];
  /** The virtual addresses that `Cluster.watch` watches on the LAN, without prefix length. */
  readonly addresses?: readonly string[];
  /** Enables `Cluster.faults`. `all` also gives each node a small disk, and slows it down with more libraries. */
  readonly faults?: 'slow-disks' | 'all';
  /** With `init`, the commands `init` and `join` set the nodes up, with TLS and tokens. */
  readonly setup?: 'settings' | 'init';
  /** Where the log is. On a LAN, the database runs on the machine `store`. DynamoDB needs a LAN. */
  readonly store?: 'raft' | 'etcd' | 'dynamodb';
}

export interface ResetOptions extends DocumentOptions {
  /** Set this if the configuration has backends that will not be up. */
  readonly hasFailingBackends?: boolean;
}

/** A cluster on loopback with every kind of fault injection. */
export const WITH_FAULTS = { network: 'relays', faults: 'all' } as const satisfies ClusterOptions;

/** Returns a configuration for a LAN with only the listener `REDIRECTING`. */
export const steered = (steering: object): object => ({ listeners: [REDIRECTING], steering });

export function documentOf({ document, pool }: DocumentOptions, backends: readonly BackendThread[]): object {
  if (document !== undefined) return typeof document === 'function' ? document(backends) : document;
  return {
    listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ match: {}, pool: 'api' }] }],
    pools: [
      {
        name: 'api',
        health: TEST_HEALTH,
        ...pool,
        backends: backends.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}`, weight: 100 })),
      },
    ],
  };
}
