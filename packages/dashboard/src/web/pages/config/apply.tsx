/** Applies or discards a draft, each after a confirmation. */
import { request } from '../../api/client.ts';
import { changeConfig } from '../../changes/change-config.ts';
import { DiffView } from '../../changes/diff-view.tsx';
import { pageName } from '../../shell/location.ts';
import { confirm } from '../../ui/dialog.tsx';
import { clearError } from '../../ui/notifications.tsx';
import type { Draft } from './draft.ts';

/** If the draft cannot be applied, the panel beside the text gives the reason. */
export async function applyDraft(draft: Draft): Promise<void> {
  if (draft.isLocked.peek()) return;
  clearError();
  const page = pageName.peek();
  const result = await draft.check();
  const { revision } = draft.base.peek();
  if (pageName.peek() !== page) return;
  const [problem] = draft.checker.problems.peek();
  if (draft.checker.verdict.peek().kind === 'invalid' && problem !== undefined) draft.editor.reveal(problem.from);
  // A diff against a later revision would include the reversal of another user's change.
  if (result === null || !result.changed || result.revision !== revision) return;
  const yaml = draft.editor.text;
  const body = (
    <>
      <p>These changes will be applied on all nodes:</p>
      <DiffView diff={result.diff} warnings={result.warnings} />
      {/^ *#/m.test(yaml) && <p class="hint">The cluster stores the values, but not comments or formatting.</p>}
    </>
  );
  if ((await confirm({ title: 'Apply the configuration?', body, action: 'Apply' })) === null) return;
  const write = () => request('PUT /v1/config', { yaml, revision });
  await changeConfig(() => draft.apply(write), 'The configuration was applied.', revision);
}

export async function discardDraft(draft: Draft): Promise<void> {
  const body = <p>Your edits will be lost, and the editor will show the running configuration.</p>;
  if ((await confirm({ title: 'Discard your draft?', body, action: 'Discard', danger: true })) === null) return;
  clearError();
  draft.discard();
}
