/** Sends the dry run of app files. */
import type { AppDryRunResponse } from '@flotilla/shared';
import type { ApiClient, Query } from '../client/index.ts';

/** The body is sent as text, which gives a large one more time. */
export function dryRunApps(client: ApiClient, body: object, query: Query): Promise<AppDryRunResponse> {
  return client.dryRun('POST /v1/apps', { query, yaml: JSON.stringify(body) });
}
