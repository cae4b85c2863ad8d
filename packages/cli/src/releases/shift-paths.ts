/** Names the paths for which a shift was undone. Its guard cannot, because paths must not enter the replicated log. */
import type { PoolOutcomes } from '@flotilla/shared';
import { inspect, PoolTraffic } from '@flotilla/shared/releases';
import { type ApiClient, ApiError } from '../client/index.ts';
import { acceptAdvice } from './probe-options.ts';

const LINES_MAX_COUNT = 5;

interface UndoneShift {
  readonly from: string;
  readonly to: string;
  readonly accept: readonly string[] | undefined;
  readonly tookMs: number;
}

/** Returns lines of text, or none if the nodes no longer have the responses. */
export async function describeWorsePaths(
  client: ApiClient,
  { from, to, accept, tookMs }: UndoneShift,
): Promise<string[]> {
  const read = async (name: string, maxAgeMs: number): Promise<PoolOutcomes> => {
    const call = { params: { name }, query: { after: 'start' } };
    const { nodes } = await client.get('GET /v1/pools/:name/outcomes', call).catch((error: unknown) => {
      if (error instanceof ApiError) return { nodes: [] };
      throw error;
    });
    const slices = nodes.flatMap(({ responses = [] }) => responses.filter(({ ageMs }) => ageMs <= maxAgeMs));
    const responses = slices.map((slice) => ({ ...slice, backend: name }));
    return { nodes: [{ id: 'all', error: null, backends: [], responses }] };
  };
  const traffic = new PoolTraffic({ old: new Map([[from, Infinity]]), accepted: accept });
  traffic.renew(to, 0);
  traffic.add(await read(from, Infinity), 0);
  traffic.add(await read(to, tookMs), tookMs);
  // The responses arrive as one sample, so a finding that needs time, such as denied members, is never more than possible.
  const all = inspect(traffic, { lastOld: null, nowMs: tookMs });
  const strong = all.filter(({ strength }) => strength === 'likely' || strength === 'certain');
  const found = (strong.length > 0 ? strong : all.filter(({ isRepeated }) => isRepeated))
    .filter(({ page, text, reason }) => page !== undefined || text !== reason)
    .slice(0, LINES_MAX_COUNT);
  if (found.length === 0) return [];
  const pages = found.flatMap(({ accept: signal, page }) => (signal === 'errors' ? [] : (page ?? [])));
  return ['By path:', ...found.map(({ text }) => `  ${text}`), ...acceptAdvice(pages)];
}
