/** Reads that fall back to one node's local state if there is no quorum, and report how stale that state is. */
import { type ApiResponse, type ApiClient, ApiError } from '../client/api-client.ts';
import { QUORUM_WAIT_MS } from '../limits.ts';
import { duration } from '../output/render.ts';
import { remark } from '../output/terminal.ts';

/** Reads `path`. If `isLocal` is set, skips the attempt to read through the leader. */
export async function readWithLocalFallback<T>(client: ApiClient, path: string, isLocal: boolean): Promise<T> {
  if (!isLocal) {
    try {
      return (await client.call<T>({ path, retryForMs: QUORUM_WAIT_MS })).body;
    } catch (error) {
      if (!(error instanceof ApiError) || !['NO_QUORUM', 'NO_LEADER'].includes(error.code)) throw error;
    }
  }
  const response = await client.call<T>({ path: `${path}${path.includes('?') ? '&' : '?'}consistency=local` });
  remark(`${isLocal ? '' : 'There is no quorum. '}${stalenessNotice(response)}`);
  return response.body;
}

function stalenessNotice({ server, staleMs }: ApiResponse<unknown>): string {
  if (staleMs === null)
    return `This is the state of ${server}, which has had no contact with a leader since it started.`;
  return `This is the state of ${server} as of ${duration(staleMs)} ago.`;
}
