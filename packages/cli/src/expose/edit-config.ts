/** Reads the configuration of a cluster, edits it, and writes it back only if it has not changed in the meantime. */
import type { DryRunResponse } from '@flotilla/shared';
import type { Document } from '@flotilla/shared/apps';
import { type ApiClient, hasErrorCode, joinQueries } from '../client/index.ts';
import { remarkAffected, whenWritten } from '../guards/index.ts';
import { listApps } from './app-hosts.ts';
import type { Edit } from './site.ts';

/** After a concurrent change, the edit is computed again from the new revision. */
const ATTEMPTS_MAX_COUNT = 5;

export interface Edited<E> {
  readonly edit: E;
  readonly preview: DryRunResponse;
  readonly revision: number;
  readonly isWritten: boolean;
  readonly isGuarded: boolean;
}

/** `review` sees each preview that has changes. If it returns false, nothing is written. */
export async function editConfig<E extends Omit<Edit, 'pool'>>(
  client: ApiClient,
  change: (current: Document) => E | Promise<E>,
  review: (edit: E, preview: DryRunResponse) => boolean | Promise<boolean>,
  guardQuery = '',
): Promise<Edited<E>> {
  for (let attempt = 1; ; attempt++) {
    const { body: current, revision } = await client.call('GET /v1/config');
    const edit = await change(current);
    // Without `keep`, the server would take the document as a wish to replace the apps too.
    const query = (await listApps(client)).length > 0 ? 'keep=apps' : '';
    const request = { body: edit.document, ifMatch: revision ?? '0', query };
    try {
      const preview = await client.dryRun('PUT /v1/config', request);
      if (!preview.changed || !(await review(edit, preview)))
        return { edit, preview, revision: preview.revision, isWritten: false, isGuarded: false };
      remarkAffected(preview);
      const writing = client.call('PUT /v1/config', {
        ...request,
        query: joinQueries({ wait: 'all' }, query, guardQuery),
      });
      const body = await whenWritten(client, writing, preview.revision);
      return { edit, preview, revision: body.revision, isWritten: true, isGuarded: body.guarded === true };
    } catch (error) {
      const isConcurrent = hasErrorCode(error, 'REVISION_MISMATCH');
      if (!isConcurrent || attempt === ATTEMPTS_MAX_COUNT) throw error;
    }
  }
}
