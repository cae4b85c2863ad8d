/** Applies or discards a draft, each after a confirmation. */
import { request } from '../../api/client.ts';
import { changeConfig } from '../../changes/change-config.ts';
import { DiffView, warningsOf } from '../../changes/diff-view.tsx';
import { pageName } from '../../shell/location.ts';
import { confirm } from '../../ui/dialog.tsx';
import { clearError, perform } from '../../ui/notifications.tsx';
import type { Draft } from './draft.ts';
import { GuardFields, guardQuery } from './guard-fields.tsx';
import type { Running } from './source.ts';

/** If the draft cannot be applied, the panel beside the text gives the reason. */
export async function applyDraft(draft: Draft, { hasGuards, defaultWatchMs }: Running): Promise<void> {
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
      <DiffView diff={result.diff} warnings={warningsOf(result)} />
      {/^ *#/m.test(yaml) && <p class="hint">The cluster stores the values, but not comments or formatting.</p>}
      {hasGuards && <GuardFields defaultWatchMs={defaultWatchMs} />}
    </>
  );
  const form = await confirm({ title: 'Apply the configuration?', body, action: 'Apply' });
  if (form === null) return;
  const guard = guardQuery(form);
  // The editor has all apps, and the user has confirmed the changes.
  const query = { changeApps: '*', ...(hasGuards && guard) };
  const run = () => draft.apply(() => request('PUT /v1/config', { yaml, revision, query }));
  // A guarded change is undone from its banner, which also ends the guard.
  if (guard.guardMs > 0 || guard.confirmWithinMs !== undefined) await perform({ run, done: 'The guard has started.' });
  else await changeConfig(run, 'The configuration was applied.', revision);
}

export async function discardDraft(draft: Draft): Promise<void> {
  const body = <p>Your edits will be lost, and the editor will show the running configuration.</p>;
  if ((await confirm({ title: 'Discard your draft?', body, action: 'Discard', danger: true })) === null) return;
  clearError();
  draft.discard();
}
