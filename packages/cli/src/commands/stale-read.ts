/**
 * Reads that are worth having without a quorum, too: from the state of one node then, saying how old that is.
 */
import { type ApiAnswer, type ApiClient, ApiError } from '../client/api-client.ts';
import { QUORUM_WAIT_MS } from '../limits.ts';
import { duration } from '../output/render.ts';
import { remark } from '../output/terminal.ts';

/** `isLocal`: one node was asked for. */
export async function readAnyway<T>(client: ApiClient, path: string, isLocal: boolean): Promise<T> {
  if (!isLocal) {
    try {
      return (await client.call<T>({ path, retryForMs: QUORUM_WAIT_MS })).body;
    } catch (error) {
      if (!(error instanceof ApiError) || !['NO_QUORUM', 'NO_LEADER'].includes(error.code)) throw error;
    }
  }
  const answer = await client.call<T>({ path: `${path}${path.includes('?') ? '&' : '?'}consistency=local` });
  remark(`${isLocal ? '' : 'There is no quorum. '}${ageOf(answer)}`);
  return answer.body;
}

function ageOf({ server, staleMs }: ApiAnswer<unknown>): string {
  if (staleMs === null) return `This is the state of ${server}, which has had no contact to a leader since it started.`;
  return `This is the state of ${server} as of ${duration(staleMs)} ago.`;
}
