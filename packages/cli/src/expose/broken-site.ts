/** Tells a new site, which may precede its servers, from a name that a change has taken from working backends. */
import { EXIT } from '@flotilla/shared';
import { type Document, servesHttp, viewOf } from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import { type ApiClient, LOCAL_READ, nullOn } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { colors, remark } from '../output/index.ts';

/**
 * Call this if no backend of the site passes its check. It looks at the revision and not at this command's own change, so
 * that a repeated command has the same result.
 */
export async function failIfBroken(client: ApiClient, host: string, revision: number): Promise<void> {
  // `reportOutcome` has already reported a site that had a route of its own.
  if (process.exitCode) return;
  const read = (at: number) =>
    client
      .get('GET /v1/config/history/:revision', { params: { revision: at }, query: LOCAL_READ })
      .catch(nullOn('NOT_FOUND'));
  const current = await read(revision);
  const previousRevision = current?.previousRevision;
  const previous = previousRevision ? await read(previousRevision) : null;
  if (current === null || previous === null) return;
  if (backendsFor(previous.config, host).isSubsetOf(backendsFor(current.config, host))) return;
  remark(`${colors.red('flotilla:')} revision ${revision} sends ${host} to other backends, none of which passes its check
The change stays in effect. Repair the backends, or run: ${FLOTILLA} rollback ${previousRevision}`);
  process.exitCode = EXIT.failure;
}

/** Returns the backends that get the remaining requests for the host, on any port. */
function backendsFor({ listeners, pools }: Document, host: string): Set<string> {
  const names = listeners.filter(servesHttp).map((listener) => viewOf(listener, host).main?.pool);
  return new Set(pools.filter(({ name }) => names.includes(name)).flatMap((pool) => backendIdentities(pool)));
}
