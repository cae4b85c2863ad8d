/** The messages above the editor about changes by others and about what a reload loses. */
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { count } from '../../ui/format.ts';
import { clearError } from '../../ui/notifications.tsx';
import { Notice } from '../../ui/page.tsx';
import { discardDraft } from './apply.tsx';
import type { Draft } from './draft.ts';

const REVISIONS_SHOWN_COUNT = 4;
const REVISIONS_LOADED_COUNT = 100;

export function ConcurrentChanges({ draft, revision }: { draft: Draft; revision: number }) {
  const base = draft.base.value.revision;
  const { data } = usePoll('GET /v1/config/history', { query: { ...LOCAL, limit: REVISIONS_LOADED_COUNT } });
  const later = (data?.items ?? []).filter((row) => row.revision > base);
  const hiddenCount = later.length - REVISIONS_SHOWN_COUNT;
  const carryOver = () => {
    clearError();
    draft.carryOver();
    draft.editor.reveal(draft.checker.problems.peek().find(({ choices }) => choices)?.from ?? draft.editor.cursor);
  };
  return (
    <Notice tone="warn">
      <strong>
        The configuration has changed from revision {base} to {revision} since you began to edit.
      </strong>{' '}
      Carry your edits over to apply them without reverting these changes:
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
      </div>
    </Notice>
  );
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
