/** Reads that fall back to one node's local state if there is no quorum, and report how stale that state is. */
import { type ApiResult, type CallOptions, joinQueries, LOCAL_READ, nullOn, type Query } from '../client/index.ts';
import { QUORUM_WAIT_MS } from '../limits.ts';
import { duration, remark } from '../output/index.ts';

/** Sends a request with the given options, for example `(options) => client.call('GET /v1/backup', options)`. */
type Read<T> = (options: CallOptions) => Promise<ApiResult<T>>;

/** If `isLocal` is set, skips the attempt to read through the leader. */
export async function readWithLocalFallback<T>(read: Read<T>, query: Query, isLocal: boolean): Promise<T> {
  if (!isLocal) {
    const confirmed = await read({ query, retryForMs: QUORUM_WAIT_MS }).catch(nullOn('NO_QUORUM', 'NO_LEADER'));
    if (confirmed !== null) return confirmed.body;
  }
  const response = await read({ query: joinQueries(query, LOCAL_READ) });
  remark(`${isLocal ? '' : 'This node has no contact with a quorum. '}${stalenessNotice(response)}`);
  return response.body;
}

function stalenessNotice({ server, staleMs }: ApiResult<unknown>): string {
  if (staleMs === null)
    return `This is the state of ${server}, which has had no contact with a leader since it started.`;
  return `This is the state of ${server} as of ${duration(staleMs)} ago.`;
}
