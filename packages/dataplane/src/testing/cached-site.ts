/** Starts two in-process proxies that share a cache, like two threads of a node, in front of one backend. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { CachePurge, ListenerInput } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import {
  configuredSnapshot,
  type Received,
  send,
  type SendOptions,
  startApp,
  startConfiguredProxy,
} from './configured-proxy.ts';
import { affinitySpec, backendSpec } from './snapshots.ts';

export const CACHE_BYTES = 16 * 2 ** 20;
export const FRESH = { 'cache-control': 'max-age=60' };

/** `count` is the number of this request at the backend, starting with 1. */
export type Handler = (request: IncomingMessage, response: ServerResponse, count: number) => void;

/** Responds with the number of the request, so that a stored response can be told from a new one. */
export const numbered =
  (headers: OutgoingHttpHeaders = FRESH, status = 200): Handler =>
  (_, response, count) =>
    void response.writeHead(status, headers).end(String(count));

export const statusOf = ({ headers }: Received): string =>
  String(headers['cache-status']).replace(/^Flotilla; |; ttl=.*/g, '');

export async function startCachedSite(handler: Handler, listener: Partial<ListenerInput> = {}, secrets = {}) {
  const backend = { handler };
  const app = await startApp((request, response) => backend.handler(request, response, app.seen.length));
  const full = { routes: [{ pool: 'app' }], filters: [{ type: 'cache' as const }], ...listener };
  const options = { pools: { app: app.port }, secrets };
  const proxies = [await startConfiguredProxy(full, options), await startConfiguredProxy(full, options)] as const;
  const memory = new SharedArrayBuffer(CACHE_BYTES);
  for (const proxy of proxies) proxy.useCache(memory);
  const cachePurges: CachePurge[] = [];
  let turn = 0;
  const { logTimeMs } = configuredSnapshot(full, options);
  function purge(fields: Omit<CachePurge, 'index'>): void {
    cachePurges.push({ ...fields, index: cachePurges.length + 1 });
    for (const proxy of proxies) proxy.replace({ ...configuredSnapshot(full, options), cachePurges: [...cachePurges] });
  }
  return {
    ...app,
    backend,
    proxies,
    /** The proxies take turns. */
    get: (target = '/', { headers, ...rest }: SendOptions = {}) =>
      send(proxies[turn++ % 2 === 0 ? 0 : 1].port, target, { ...rest, headers: { host: 'site.test', ...headers } }),
    async skip(ms: number): Promise<void> {
      for (const proxy of proxies) {
        const wantedMs = proxy.timers.nowMs + ms;
        proxy.aheadMs += ms;
        await waitFor('the clock to advance', () => proxy.timers.nowMs >= wantedMs, { everyMs: 2 });
      }
    },
    /** Gives the pool sticky sessions with the cookie `pin`. */
    stick(): void {
      const snapshot = configuredSnapshot(full, options);
      const affinity = affinitySpec({ type: 'cookie', name: 'pin' });
      for (const proxy of proxies)
        proxy.replace({ ...snapshot, pools: snapshot.pools.map((pool) => ({ ...pool, affinity })) });
    },
    /** Makes the backend the backup of a regular server that is down. */
    demote(): void {
      const snapshot = configuredSnapshot(full, options);
      const backends = [
        backendSpec('regular', { verdict: 'down' }),
        backendSpec('backup', { port: app.port, priority: 1, slot: 1 }),
      ];
      for (const proxy of proxies)
        proxy.replace({ ...snapshot, pools: snapshot.pools.map((pool) => ({ ...pool, backends })) });
    },
    setFilters(filters: NonNullable<ListenerInput['filters']>): void {
      for (const proxy of proxies) proxy.replace(configuredSnapshot({ ...full, filters }, options));
    },
    purge,
    /** Expires the pages of the pool, as a deployment has done `agoMs` before. */
    expire: (agoMs = 0) => purge({ pool: 'app', keepsImmutable: true, expiredAt: logTimeMs - agoMs }),
  };
}
