/** Runs on a machine of `Sites`, either as the backends of all sites or as a client that respects the TTL of answers. */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, get, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { serveTasks } from './remote-tasks.ts';

const REQUEST_TIMEOUT_MS = 10_000;
const QUERY_TIMEOUT_MS = 2_000;
const QUERY_TRIES_COUNT = 3;
const QUERY_BATCH_COUNT = 6;

export interface SiteTraffic {
  /** The number of responses, by the host name of the request and then by the site of the backend. */
  readonly served: Record<string, Record<string, number>>;
  readonly failures: string[];
}

const backends = new Map<number, Server>();
let traffic: SiteTraffic = { served: {}, failures: [] };
let timer: NodeJS.Timeout | undefined;
const requests = new Set<Promise<unknown>>();

function resolverOf(server: string): Resolver {
  const resolver = new Resolver({ tries: QUERY_TRIES_COUNT, timeout: QUERY_TIMEOUT_MS });
  resolver.setServers([server]);
  return resolver;
}

/** Returns a function that picks an address of the name. It uses each answer for as long as the TTL allows. */
function cachingLookup(server: string, name: string): () => Promise<string> {
  let [addresses, expiresMs, turn] = [[] as string[], 0, 0];
  return async () => {
    if (performance.now() >= expiresMs) {
      const askedMs = performance.now();
      const records = await resolverOf(server).resolve4(name, { ttl: true });
      addresses = records.map(({ address }) => address);
      expiresMs = askedMs + 1_000 * Math.min(...records.map(({ ttl }) => ttl));
    }
    return addresses[turn++ % addresses.length] ?? '';
  };
}

/** Sends one request on a new connection, without a retry, and returns the site of the backend. */
function request(address: string, host: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { host: address, headers: { host }, agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
    get(options, (response) => {
      if (response.statusCode === 200) resolve(text(response));
      else reject(new Error(`status ${response.resume().statusCode} from ${address}`));
    }).on('error', reject);
  });
}

const tasks = {
  async startBackend(port: number, site: string): Promise<void> {
    if (backends.has(port)) return;
    const server = createServer((_request, response) => response.end(site));
    backends.set(port, server);
    await once(server.listen(port), 'listening');
  },

  stopBackend(port: number): void {
    backends.get(port)?.close().closeAllConnections();
    backends.delete(port);
  },

  /**
   * Returns the addresses in the answers to `count` queries, and the error codes of those that failed. Stops early once
   * it has seen all `possible` addresses or an error.
   */
  async resolve(server: string, name: string, count: number, possible: readonly string[]): Promise<string[]> {
    const resolver = resolverOf(server);
    const query = () => resolver.resolve4(name).catch(({ code }: NodeJS.ErrnoException) => [String(code)]);
    const [seen, all] = [new Set<string>(), new Set(possible)];
    for (let left = count; left > 0 && seen.size < all.size && seen.isSubsetOf(all); left -= QUERY_BATCH_COUNT) {
      const answers = await Promise.all(Array.from({ length: Math.min(left, QUERY_BATCH_COUNT) }, query));
      for (const address of answers.flat()) seen.add(address);
    }
    return [...seen];
  },

  startTraffic(resolver: string, names: readonly string[], intervalMs: number): void {
    clearInterval(timer);
    traffic = { served: {}, failures: [] };
    const { served, failures } = traffic;
    const senders = names.map((name) => {
      const lookUp = cachingLookup(resolver, name);
      const counts: Record<string, number> = (served[name] = {});
      return async (): Promise<void> => {
        try {
          const site = await request(await lookUp(), name);
          counts[site] = (counts[site] ?? 0) + 1;
        } catch (error) {
          failures.push(`${new Date().toISOString()} ${name}: ${String(error)}`);
        }
      };
    });
    timer = setInterval(() => {
      for (const send of senders) {
        const sent: Promise<unknown> = send().then(() => requests.delete(sent));
        requests.add(sent);
      }
    }, intervalMs);
  },

  traffic: (): SiteTraffic => traffic,

  async stopTraffic(): Promise<SiteTraffic> {
    clearInterval(timer);
    await Promise.all(requests);
    return traffic;
  },
};

export type SiteTasks = typeof tasks;

serveTasks(tasks);
