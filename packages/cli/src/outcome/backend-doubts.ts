/** Finds the pools whose backends count as up, although none has been seen to accept a request. */
import { type BackendHealth, errorText, isDoubtfulPass, isRejection, type ListenerConfig } from '@flotilla/shared';
import { type ApiClient, ApiError, LOCAL_READ } from '../client/index.ts';
import { isInService } from '../output/index.ts';

const PAGE_TIMEOUT_MS = 2_000;
const PROBED_MAX_COUNT = 4;

export interface Doubt {
  /** What was seen, as the end of a sentence. */
  readonly text: string;
  /** True if clients certainly fail. A site that works may also respond to `/` with an error, or slowly. */
  readonly isFault: boolean;
}

/** Reads the results of the HTTP checks. A pool without such a check gets a request for `/` instead. */
export async function backendDoubts(client: ApiClient, names: ReadonlySet<string>): Promise<Map<string, Doubt>> {
  const { items: pools } = await client.get('GET /v1/pools', { query: LOCAL_READ });
  const { items: health } = await client.get('GET /v1/health', { query: LOCAL_READ });
  const used = Map.groupBy(
    health.filter((item) => item.verdict === 'up' && isInService(item)),
    ({ pool }) => pool,
  );
  const doubts = new Map<string, Doubt>();
  // Listeners can be large, so they are read only if a pool needs a request.
  let listeners: readonly ListenerConfig[] | undefined;
  for (const pool of pools.filter(({ name }) => names.has(name))) {
    const backends = used.get(pool.name) ?? [];
    let found = backends.map(doubtOfCheck);
    if (backends.length > 0 && ['none', 'tcp'].includes(pool.health.protocol)) {
      listeners ??= (await client.get('GET /v1/listeners', { query: LOCAL_READ })).items;
      const page = pageOf(listeners, pool.name);
      const probed = backends.slice(0, PROBED_MAX_COUNT);
      found = page === undefined ? [] : await Promise.all(probed.map((backend) => doubtOfPage(client, backend, page)));
    }
    const [first] = found;
    if (!first || found.includes(null)) continue;
    const isFault = found.length === backends.length && found.every((doubt) => doubt?.isFault);
    doubts.set(pool.name, { text: first.text, isFault });
  }
  return doubts;
}

function doubtOfCheck({ pool, backend, observers }: BackendHealth): Doubt | null {
  const details = observers.filter(({ ok }) => ok).map(({ detail }) => detail);
  const [detail] = details;
  if (detail === undefined || !details.every(isDoubtfulPass)) return null;
  const isFault = isRejection(detail);
  const advice = isFault
    ? ''
    : '. It may want TLS or another host name; if it works, set health.path to a page that it has';
  return { text: `backend ${pool}/${backend} responds to its check with ${detail}${advice}`, isFault };
}

/** Returns the scheme and the host with which a route forwards requests to the pool. */
function pageOf(listeners: readonly ListenerConfig[], name: string): object | undefined {
  for (const { protocol: scheme, routes } of listeners.filter(({ protocol }) => protocol.startsWith('http'))) {
    const route = routes.find(({ pool, split }) => pool === name || split.some((share) => share.pool === name));
    const host = route?.rewrite.host ?? route?.match.host?.replace(/^\*/, 'any');
    if (route !== undefined) return { scheme, ...(host && { host }), timeoutMs: PAGE_TIMEOUT_MS };
  }
  return undefined;
}

async function doubtOfPage(client: ApiClient, { pool, backend }: BackendHealth, body: object): Promise<Doubt | null> {
  const subject = `backend ${pool}/${backend}`;
  try {
    const call = { params: { pool, name: backend }, body };
    const { ok, status, detail } = (await client.call('POST /v1/pools/:pool/backends/:name/probe', call)).body;
    if (ok && !isDoubtfulPass(detail)) return null;
    const text = `${subject} ${status === null ? 'fails a request for /:' : 'responds to / with'} ${detail}`;
    return { text, isFault: isRejection(detail) || detail.includes('refused') };
  } catch (error) {
    // An older node lacks the route, and a witness connects to no backend.
    if (!(error instanceof ApiError)) throw error;
    return { text: `this node cannot check ${subject}: ${errorText(error)}`, isFault: false };
  }
}
