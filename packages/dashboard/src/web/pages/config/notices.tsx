/** The messages above the editor about changes by others, about undone changes, and about what a reload loses. */
import { useMemo, useState } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { guards } from '../../cluster/guards.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { count } from '../../ui/format.ts';
import { clearError } from '../../ui/notifications.tsx';
import { Notice } from '../../ui/page.tsx';
import { discardDraft } from './apply.tsx';
import type { Draft } from './draft.ts';
import type { Snapshot } from './draft-storage.ts';
import { forgetGuarded, guardedDrafts } from './guarded-drafts.ts';
import { HunkList } from './review.tsx';
import { hunksOf } from './text/lines.ts';

const REVISIONS_SHOWN_COUNT = 4;
const REVISIONS_LOADED_COUNT = 100;

function TheirChanges({ base, running, onClose }: { base: Snapshot; running: Snapshot; onClose: () => void }) {
  const hunks = useMemo(() => hunksOf(base.text, running.text), [base, running]);
  return (
    <Dialog title={`Changes from revision ${base.revision} to ${running.revision}`} onClose={onClose}>
      {hunks.length === 0 && <p>The text is the same. Private keys or the values of secrets may have changed.</p>}
      <HunkList hunks={hunks} />
    </Dialog>
  );
}

export function ConcurrentChanges({ draft, running }: { draft: Draft; running: Snapshot }) {
  const base = draft.base.value;
  const [showsChanges, setShowsChanges] = useState(false);
  const { data } = usePoll('GET /v1/config/history', { query: { ...LOCAL, limit: REVISIONS_LOADED_COUNT } });
  const later = (data?.items ?? []).filter((row) => row.revision > base.revision);
  const hiddenCount = later.length - REVISIONS_SHOWN_COUNT;
  const carryOver = () => {
    clearError();
    draft.carryOver();
    draft.editor.reveal(draft.checker.problems.peek().find(({ choices }) => choices)?.from ?? draft.editor.cursor);
  };
  return (
    <Notice tone="warn">
      <strong>The configuration has changed since you began to edit.</strong> It is now at revision {running.revision}:
      <ul class="config-revisions">
        {later.slice(0, REVISIONS_SHOWN_COUNT).map(({ summary, author }) => (
          <li>
            <bdi>{summary}</bdi>{' '}
            <small>
              <bdi>{author}</bdi>
            </small>
          </li>
        ))}
        {hiddenCount > 0 && (
          <li>
            … and {later.length === REVISIONS_LOADED_COUNT && 'at least '}
            {count(hiddenCount, 'earlier change')}
          </li>
        )}
      </ul>
      <div class="bar">
        <button type="button" class="primary" id="config-carry-over" onClick={carryOver}>
          Carry my edits over
        </button>
        <button type="button" onClick={() => void discardDraft(draft)}>
          Discard my edits …
        </button>
        <button type="button" class="plain" onClick={() => setShowsChanges(true)}>
          Show what changed
        </button>
      </div>
      {showsChanges && <TheirChanges base={base} running={running} onClose={() => setShowsChanges(false)} />}
    </Notice>
  );
}

function undoRevisionOf(revision: number): number | null {
  const guard = guards.value.find((each) => each.revision === revision);
  return guard?.successor === undefined ? (guard?.undoRevision ?? null) : undoRevisionOf(guard.successor);
}

export function UndoneDrafts({ draft, running }: { draft: Draft; running: Snapshot }) {
  const notices = guardedDrafts.value.map((undone) => {
    const undoRevision = undoRevisionOf(undone.revision) ?? Infinity;
    if (running.revision < undoRevision) return null;
    return (
      <Notice key={undone.revision} tone="warn">
        <div class="bar">
          Your edits of revision {undone.revision} were undone. You can correct them and apply them again.
          <button type="button" class="primary" onClick={() => draft.restore(undone, undoRevision)}>
            Restore my edits
          </button>
          <button type="button" class="plain" onClick={() => forgetGuarded(undone.revision)}>
            Forget them
          </button>
        </div>
      </Notice>
    );
  });
  return <>{notices}</>;
}

export function IncompleteDraft({ draft }: { draft: Draft }) {
  if (!draft.isIncomplete.value) return null;
  return (
    <Notice tone="warn">
      Your draft was restored without its private keys and the values of its secrets, which are never stored in the
      browser. Enter them again.{' '}
      <button type="button" class="plain" onClick={() => (draft.isIncomplete.value = false)}>
        Dismiss
      </button>
    </Notice>
  );
}
