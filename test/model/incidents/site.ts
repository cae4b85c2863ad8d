/** The sites of the simulation: the uniform one of the benchmark, and mixed ones that a seed generates. */
import { seededRandom } from '@flotilla/dataplane/testing';
import type { PoolSpec } from '@flotilla/shared';

/** What visitors request. `workRatio` is the work for one, as a multiple of the site's `pageMs`. */
export const REQUEST_TYPES = {
  page: { method: 'GET', path: (id: number) => `/items/${id}`, workRatio: 1 },
  cart: { method: 'GET', path: (id: number) => `/cart/${id}`, workRatio: 1 },
  /** Hardly any of these paths is requested twice. */
  article: { method: 'GET', path: (id: number) => `/${nameOf(id)}`, workRatio: 1 },
  report: { method: 'GET', path: (id: number) => `/reports/${id}`, workRatio: 1 },
  export: { method: 'GET', path: (id: number) => `/exports/${id}`, workRatio: 6 },
  post: { method: 'POST', path: (id: number) => `/orders/${id}`, workRatio: 1 },
  /** A login link works only once. */
  link: { method: 'GET', path: () => '/login', workRatio: 2 },
  asset: { method: 'GET', path: (id: number) => `/assets/${nameOf(id % 20)}.js`, workRatio: 0.01 },
  missing: { method: 'GET', path: (id: number) => `/old/${id}`, workRatio: 0.01 },
  /** These two need no worker. A third of the polls is left early. */
  poll: { method: 'GET', path: () => '/poll', workRatio: 0 },
  socket: { method: 'GET', path: () => '/socket', workRatio: 0 },
} as const;
export type RequestType = keyof typeof REQUEST_TYPES;

const nameOf = (id: number): string => `${id}`.replace(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit)));

export interface Site {
  readonly nodes: number;
  readonly threads: number;
  /** `slowdown` multiplies all work of that server. */
  readonly servers: readonly { readonly workers: number; readonly slowdown: number }[];
  /** True if the servers are asynchronous, so that `workers` only determines the rate of requests. */
  readonly isAsync: boolean;
  /**
   * What makes requests slower the more are open, so that the full capacity takes many at a time: a database that all
   * servers share, or a model on each server that takes all waiting requests as one batch.
   */
  readonly contention: 'database' | 'batches' | null;
  readonly pageMs: number;
  /** The standard deviation of the logarithm of the work, or null if the work is distributed exponentially. */
  readonly spread: number | null;
  /** The usual load, as a part of the capacity. */
  readonly load: number;
  readonly timeoutMs: number;
  /** How often each type is requested, in relation to the others. */
  readonly mix: Partial<Record<RequestType, number>>;
  /** True if a web server sends the assets without a worker. */
  readonly assetsBypass: boolean;
  /** True if logins live on one server, and the pool has cookie affinity. */
  readonly hasSessions: boolean;
  /**
   * For how long before the incident the servers have passed the default health checks, which wait for a worker. If null,
   * there are no checks, and no server is ever marked down.
   */
  readonly checkedMs: number | null;
  /** The part of the visitors who share one address. */
  readonly officeRatio: number;
  readonly pool: Partial<PoolSpec>;
}

export const UNIFORM: Site = {
  nodes: 3,
  threads: 2,
  servers: Array.from({ length: 4 }, () => ({ workers: 4, slowdown: 1 })),
  isAsync: false,
  contention: null,
  pageMs: 200,
  spread: null,
  load: 0.5,
  timeoutMs: 3_000,
  mix: { page: 48, cart: 22, report: 10, post: 20 },
  assetsBypass: false,
  hasSessions: false,
  checkedMs: null,
  officeRatio: 0,
  pool: {},
};

export function mixedSite(seed: number): Site {
  const random = seededRandom(seed);
  const oneOf = <T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)] as T;
  const workers = oneOf(2, 4, 8);
  const servers = Array.from({ length: oneOf(1, 2, 2, 3, 3, 4, 6) }, () => ({ workers, slowdown: 1 }));
  if (random() < 0.3)
    servers[servers.length - 1] = oneOf({ workers, slowdown: 1.5 }, { workers: 2 * workers, slowdown: 1 });
  return {
    nodes: oneOf(1, 3, 3),
    threads: 2,
    servers,
    isAsync: random() < 0.25,
    pageMs: oneOf(80, 200, 400),
    spread: oneOf(null, 0.3, 0.8),
    load: oneOf(0.15, 0.3, 0.5, 0.6),
    timeoutMs: oneOf(3_000, 5_000, 10_000, 30_000),
    mix: {
      page: 30,
      cart: 10,
      article: oneOf(0, 20),
      report: 8,
      export: oneOf(0, 2),
      post: oneOf(4, 15),
      link: 4,
      asset: oneOf(0, 60, 150),
      missing: oneOf(1, 10),
      poll: oneOf(0, 0, 30),
      socket: oneOf(0, 4),
    },
    assetsBypass: random() < 0.6,
    hasSessions: random() < 0.4,
    checkedMs: null,
    officeRatio: oneOf(0, 0.3, 0.7),
    pool: { algorithm: oneOf('round-robin', 'round-robin', 'least-connections') },
    contention: oneOf(null, null, null, 'database', 'batches'),
  };
}
