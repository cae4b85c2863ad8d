/**
 * Recognizes the endpoints that the latest deployment has added. Open tabs keep requesting them after a return to the
 * release before it, which must not be rejected for that.
 *
 * A deployment records what its previous release served, as the number of requests and a 16-bit hash of each frequent path.
 * Such hashes reveal no path, so they may enter the replicated log.
 */
import { hash32 } from '../balancing/index.ts';
import { parseGroup } from '../responses/index.ts';
import { ALL, type Baseline } from './baseline.ts';

const PATHS_MAX_COUNT = 120;
const HASH_CHARS = 4;
/** A path counts as absent from a release only if that would have had this many requests for it at today's share. */
const EXPECTED_MIN_COUNT = 3;

function hashOf(group: string): string {
  const { method, path } = parseGroup(group);
  return (hash32(`${method} ${path}`, 0) >>> 16).toString(16).padStart(HASH_CHARS, '0');
}

export function encodeServedPaths({ groups }: Baseline): string {
  const served = [...groups]
    .filter(([group, { total, missing }]) => parseGroup(group).level === 'path' && missing < total)
    .sort(([, a], [, b]) => b.total - a.total);
  const hashes = [...new Set(served.map(([group]) => hashOf(group)))].slice(0, PATHS_MAX_COUNT);
  return `${Math.round(groups.get(ALL)?.total ?? 0)}:${hashes.join('')}`;
}

/** `servedPaths` is from `encodeServedPaths`, and describes the release before that of the baseline. */
export function isAddedPath(group: string, { groups }: Baseline, servedPaths: string): boolean {
  const [count = '', hashes = ''] = servedPaths.split(':');
  const share = (groups.get(group)?.total ?? 0) / (groups.get(ALL)?.total ?? 1);
  if (parseGroup(group).level !== 'path' || share * Number(count) < EXPECTED_MIN_COUNT) return false;
  return hashes.match(new RegExp(`.{${HASH_CHARS}}`, 'g'))?.includes(hashOf(group)) !== true;
}
