/** The history of the configuration, with the diff of each revision and rollback. */
import type { RevisionSummary } from '@flotilla/shared/api';
import { useEffect, useState } from 'preact/hooks';
import { LOCAL, request } from '../api/client.ts';
import { usePoll } from '../api/poll.ts';
import { withBackendNames } from '../cluster/backend-names.ts';
import { useRole } from '../cluster/state.ts';
import { pageName, parameter, setParameters } from '../shell/location.ts';
import { confirm, Dialog } from '../ui/dialog.tsx';
import { Time } from '../ui/labels.tsx';
import { clearError, showError } from '../ui/notifications.tsx';
import { LoadState } from '../ui/page.tsx';
import { changeConfig } from './change-config.ts';
import { warningsOf, DiffView } from './diff-view.tsx';

const REVISIONS_STEP_COUNT = 20;
/** The cluster stores no more than this. */
const REVISIONS_MAX_COUNT = 1000;

/** Previews a rollback and runs it after confirmation, unless the configuration has changed since the preview. */
async function rollBack(revision: number): Promise<void> {
  const body = { revision };
  const page = pageName.peek();
  clearError();
  const preview = await request('POST /v1/config/rollback', { body, query: { dryRun: true } }).catch(showError);
  if (preview === undefined || !('diff' in preview) || pageName.peek() !== page) return;
  const { changed, diff, revision: current } = preview;
  const form = await confirm({
    title: `Roll back to revision ${revision}?`,
    body: (
      <>
        <p>
          {changed
            ? 'This reverts all later changes on all nodes, including those made by others. Secrets, renewed certificates and backend states are kept.'
            : 'Apart from secrets, renewed certificates and backend states, which are kept, the current configuration is the same as in that revision.'}
        </p>
        <DiffView diff={diff} warnings={warningsOf(preview)} />
      </>
    ),
    action: changed ? 'Roll back' : 'OK',
    danger: changed,
  });
  if (form === null || !changed) return;
  const query = preview.affectedApps === undefined ? {} : { changeApps: '*' };
  const run = () => request('POST /v1/config/rollback', { body, query, revision: current });
  await changeConfig(run, `Rolled back to revision ${revision}.`, current);
}

function RevisionDialog({ row, onClose }: { row: RevisionSummary; onClose: () => void }) {
  const { revision, summary, author, at } = row;
  const polled = usePoll('GET /v1/config/history/:revision', { params: { revision }, query: LOCAL, everyMs: Infinity });
  const diff = polled.data?.diff;
  return (
    <Dialog title={`Revision ${revision}`} onClose={onClose}>
      <p>
        <bdi>{withBackendNames(summary)}</bdi>{' '}
        <small>
          <bdi>{author}</bdi>, <Time ms={at} />
        </small>
      </p>
      <LoadState {...polled} />
      {diff === null && <p class="hint">The changes in this revision are no longer stored.</p>}
      {diff !== null && diff !== undefined && <DiffView diff={diff} />}
    </Dialog>
  );
}

/** Opens the preview for a link such as `#/config?back=7`. The parameter is removed, so a reload does not repeat it. */
function useRollbackLink(mayRollBack: boolean): void {
  const wanted = parameter('back');
  useEffect(() => {
    if (wanted === '') return;
    setParameters({ back: '' });
    if (mayRollBack && /^[1-9]\d*$/.test(wanted)) void rollBack(Number(wanted));
  }, [wanted, mayRollBack]);
}

export function Revisions() {
  const mayRollBack = useRole('admin');
  const [limit, setLimit] = useState(REVISIONS_STEP_COUNT);
  const [shown, setShown] = useState<RevisionSummary | null>(null);
  const polled = usePoll('GET /v1/config/history', { query: { ...LOCAL, limit }, keepPrevious: true });
  useRollbackLink(mayRollBack);
  const rows = polled.data?.items ?? [];
  const item = (row: RevisionSummary, at: number) => (
    <li key={row.revision} class="row" data-key={row.revision}>
      <Time ms={row.at} />
      <span class="revisions-text grow">
        <bdi>{withBackendNames(row.summary)}</bdi>{' '}
        <small>
          <bdi>{row.author}</bdi>, revision {row.revision}
        </small>
      </span>
      <button type="button" class="plain" aria-label={`Show revision ${row.revision}`} onClick={() => setShown(row)}>
        Show
      </button>
      {at === 0 && <small class="revisions-last">current</small>}
      {at > 0 && mayRollBack && (
        <button
          type="button"
          class="plain revisions-last"
          aria-label={`Roll back to revision ${row.revision}`}
          onClick={() => void rollBack(row.revision)}
        >
          Roll back …
        </button>
      )}
      {at > 0 && !mayRollBack && <span class="revisions-last" />}
    </li>
  );
  return (
    <section id="revisions" aria-labelledby="revisions-title">
      <h2 id="revisions-title">History</h2>
      <LoadState {...polled} />
      {polled.data !== undefined && rows.length === 0 && <p class="hint">There are no revisions yet.</p>}
      {rows.length > 0 && <ol class="panel plain-list revisions">{rows.map(item)}</ol>}
      {rows.length >= limit && limit < REVISIONS_MAX_COUNT && (
        <button type="button" class="plain" onClick={() => setLimit(Math.min(limit * 3, REVISIONS_MAX_COUNT))}>
          Show older revisions
        </button>
      )}
      {shown !== null && <RevisionDialog row={shown} onClose={() => setShown(null)} />}
    </section>
  );
}
