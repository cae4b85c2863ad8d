/** Sends requests about apps, and explains their failure on a node that is too old for them. */
import { type AppDryRunResponse, EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, hasErrorCode, LOCAL_READ, type Query } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';

/** An unknown app and an unknown route both give 404, so the list of apps must tell the two apart. */
export async function needingApps<T>(client: ApiClient, request: Promise<T>): Promise<T> {
  try {
    return await request;
  } catch (error) {
    if (!hasErrorCode(error, 404)) throw error;
    const list = await client.once('GET /v1/apps', { query: LOCAL_READ }).catch((cause: unknown) => cause);
    if (!hasErrorCode(list, 404)) throw error;
    throw new CliError(
      EXIT.failure,
      `this node runs a version without apps; upgrade all nodes first. Until then, use ${FLOTILLA} expose or a cluster file`,
    );
  }
}

/** The body is sent as text, which gives a large one more time. */
export function dryRunApps(client: ApiClient, body: object, query: Query): Promise<AppDryRunResponse> {
  const request = client.dryRun('POST /v1/apps', { query, yaml: JSON.stringify(body) });
  return needingApps(client, request);
}
