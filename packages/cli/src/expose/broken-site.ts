/** Tells a new site, which may precede its servers, from a name that a change has taken from working backends. */
import { EXIT } from '@flotilla/shared';
import { type Document, viewOf } from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import { type ApiClient, LOCAL_READ, nullOn } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { colors, remark } from '../output/index.ts';
import type { SiteEdit } from './site.ts';

/**
 * Call this if no backend of the site passes its check. It looks at the revision and not at this command's own change, so
 * that a repeated command has the same result.
 */
export async function failIfBroken(client: ApiClient, edit: SiteEdit, host: string, revision: number): Promise<void> {
  // `reportOutcome` has already reported a site that had a route of its own.
  if (process.exitCode) return;
  const read = (at: number) =>
    client
      .get('GET /v1/config/history/:revision', { params: { revision: at }, query: LOCAL_READ })
      .catch(nullOn('NOT_FOUND'));
  const previousRevision = (await read(revision))?.previousRevision;
  const previous = previousRevision ? await read(previousRevision) : null;
  if (previous === null || !replacesBackends(previous.config, host, edit)) return;
  remark(`${colors.red('flotilla:')} revision ${revision} sends ${host} to other backends, none of which passes its check
The change stays in effect. Repair the backends, or run: ${FLOTILLA} rollback ${previousRevision}`);
  process.exitCode = EXIT.failure;
}

/** Whether `before` sends the host's requests to a pool with other backends than the site has now. */
function replacesBackends(before: Document, host: string, edit: SiteEdit): boolean {
  const backendsOf = ({ pools }: Document, name: string): string =>
    backendIdentities(pools.find((pool) => pool.name === name) ?? {})
      .toSorted()
      .join();
  const names = edit.isRedirectDeferred ? [edit.listener] : [edit.listener, edit.httpListener];
  return before.listeners.some((listener) => {
    const pool = names.includes(listener.name) ? viewOf(listener, host).main?.pool : null;
    return typeof pool === 'string' && backendsOf(before, pool) !== backendsOf(edit.document, edit.pool);
  });
}
