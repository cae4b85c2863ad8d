/** The configuration editor with its toolbar and status line. Importing this module loads CodeMirror. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { errorText } from '../../api/client.ts';
import { useCluster, useRole } from '../../cluster/state.ts';
import { count } from '../../ui/format.ts';
import { Sign } from '../../ui/labels.tsx';
import { Empty, Notice, PageHeader } from '../../ui/page.tsx';
import { applyDraft, discardDraft } from './apply.tsx';
import { Draft, type Loss } from './draft.ts';
import { ConcurrentChanges, IncompleteDraft, UndoneDrafts } from './notices.tsx';
import { Review } from './review.tsx';
import { type Running, Source } from './source.ts';

const MODIFIER = /Mac|iPhone|iPad/.test(navigator.userAgent) ? '⌘' : 'Ctrl+';
const LOSSES: Readonly<Record<Loss, string>> = {
  nothing: '',
  confidential: 'A reload keeps the draft, but drops its private keys and secret values.',
  recent: 'The draft may contain a key or a secret in an unusual place, so a reload drops your latest edits.',
  size: 'The browser cannot store this draft, so a reload drops your latest edits.',
};

const source = new Source();
/** A user who signs in again with a lower role sees the running configuration, and the draft waits. */
const drafts = new Map<boolean, Draft>();

function draftFor(running: Running, mayApply: boolean): Draft {
  const draft = drafts.get(mayApply) ?? new Draft(running, !mayApply);
  drafts.set(mayApply, draft);
  return draft;
}

interface Props {
  readonly draft: Draft;
  readonly running: Running;
  readonly mayApply: boolean;
  readonly hasQuorum: boolean;
}

function statusText({ draft, mayApply, hasQuorum }: Props): string {
  const { revision } = draft.base.value;
  const verdict = draft.checker.verdict.value;
  const errorsCount = draft.checker.problems.value.filter(({ severity }) => severity === 'error').length;
  if (!mayApply) return `Revision ${revision}. Changing the configuration requires the role admin.`;
  if (draft.isLocked.value) return 'Applying …';
  const subject = draft.isEdited.value ? `Draft based on revision ${revision}.` : `Revision ${revision}.`;
  const start = revision === 0 ? 'There is no configuration yet. This is an example.' : subject;
  if (!hasQuorum) return `${start} It may be stale, and cannot be applied without a quorum.`;
  if (errorsCount > 0) return `${start} It has ${count(errorsCount, 'error')}.`;
  if (verdict.kind === 'failed') return `${start} It could not be checked.`;
  if (verdict.kind === 'valid' && !verdict.result.changed) return `${start} There are no changes to apply.`;
  return `${start} Nothing changes until you apply it.`;
}

/** The browser's own search finds only the lines on the screen, so its shortcut opens that of the editor. */
function useShortcuts(actions: Readonly<Record<string, (() => void) | undefined>>): void {
  const current = useRef(actions);
  current.current = actions;
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const isShortcut = (event.ctrlKey || event.metaKey) && !event.altKey && !event.shiftKey;
      const action = isShortcut && !event.defaultPrevented ? current.current[event.key.toLowerCase()] : undefined;
      if (action === undefined || document.querySelector('dialog[open]') !== null) return;
      event.preventDefault();
      action();
    };
    document.addEventListener('keydown', onKey);
    return () => document.removeEventListener('keydown', onKey);
  }, []);
}

function Workspace(props: Props) {
  const { draft, running, mayApply, hasQuorum } = props;
  const container = useRef<HTMLDivElement>(null);
  const [isSwitchRefused, setSwitchRefused] = useState(false);
  useLayoutEffect(() => (container.current ? draft.editor.mount(container.current) : undefined), [draft]);
  useLayoutEffect(() => draft.follow(running), [draft, running]);
  const [isEdited, isLocked] = [draft.isEdited.value, draft.isLocked.value];
  // Once the user has reverted all edits, the editor shows the cluster's current configuration again.
  useEffect(() => void (isEdited || draft.follow(running)), [isEdited]);
  useEffect(() => setSwitchRefused(false), [draft.hunks.value]);
  const isBehind = isEdited && !isLocked && draft.base.value.revision !== running.revision;
  const apply = () => {
    if (isBehind) document.getElementById('config-carry-over')?.focus();
    else if (hasQuorum) void applyDraft(draft, running);
  };
  useShortcuts({ f: () => draft.editor.openSearch(), s: mayApply ? apply : undefined });
  const toggleDefaults = (event: MouseEvent) => {
    if (draft.setShowsDefaults(!draft.showsDefaults.peek())) return;
    event.preventDefault();
    setSwitchRefused(true);
  };
  const warning = isSwitchRefused ? 'Correct the syntax before you show or hide defaults.' : LOSSES[draft.loss.value];
  return (
    <>
      <PageHeader title="Configuration">
        <label class="check">
          <input type="checkbox" checked={draft.showsDefaults.value} disabled={isLocked} onClick={toggleDefaults} />
          Show defaults
        </label>
        <button type="button" class="plain" title={`${MODIFIER}F`} onClick={() => draft.editor.openSearch()}>
          Search
        </button>
        {mayApply && (
          <div class="bar at-end">
            <button type="button" disabled={!isEdited || isLocked} onClick={() => void discardDraft(draft)}>
              Discard …
            </button>
            <button type="button" disabled={isLocked} onClick={() => void draft.check()}>
              Check
            </button>
            <button type="button" class="primary" aria-disabled={isBehind || isLocked || !hasQuorum} onClick={apply}>
              Apply …
            </button>
          </div>
        )}
      </PageHeader>
      {mayApply && !isLocked && <UndoneDrafts draft={draft} running={running} />}
      {isBehind && <ConcurrentChanges draft={draft} running={running} />}
      <IncompleteDraft draft={draft} />
      <div class={mayApply ? 'config-workspace config-split' : 'config-workspace'}>
        <div class="panel config-editor">
          <div class="config-text" ref={container} />
          <div class="config-status">
            <span id="config-status" role="status">
              {statusText(props)}{' '}
              {warning !== '' && (
                <span class="warn">
                  <Sign tone="warn" />
                  {warning}
                </span>
              )}
            </span>
            {mayApply && (
              <span class="config-keys">
                <kbd>Ctrl+Space</kbd> suggests · <kbd>{MODIFIER}S</kbd> applies · <kbd>Esc</kbd> then <kbd>Tab</kbd>{' '}
                leaves
              </span>
            )}
          </div>
        </div>
        {mayApply && <Review draft={draft} isBehind={isBehind} />}
      </div>
    </>
  );
}

export function Editor() {
  const { status } = useCluster();
  const mayApply = useRole('admin');
  const [running, error] = [source.running.value, source.error.value];
  const draft = running !== null && (mayApply || running.revision > 0) ? draftFor(running, mayApply) : null;
  // A new status shows that the node is responding, so whatever has failed can be tried again.
  useEffect(() => {
    void source.update(status.revision);
    const verdict = draft?.checker.verdict.peek();
    if (verdict?.kind === 'failed' && verdict.isTemporary && draft?.isLarge === false) void draft.check();
  }, [status]);
  const failure = error !== null && (
    <Notice tone="bad">The configuration could not be loaded. {errorText(error)}</Notice>
  );
  if (running !== null && draft !== null)
    return (
      <>
        <Workspace draft={draft} running={running} mayApply={mayApply} hasQuorum={status.quorum} />
        {failure}
      </>
    );
  return (
    <>
      <PageHeader title="Configuration" />
      {failure}
      {running === null && error === null && <p class="hint loading config-placeholder">Loading …</p>}
      {running !== null && <Empty title="There is no configuration yet">Creating one requires the role admin.</Empty>}
    </>
  );
}
