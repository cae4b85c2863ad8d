/** The panel beside the text: the problems of the draft, and what applying it would change. */
import type { ComponentChildren } from 'preact';
import { DiffView } from '../../changes/diff-view.tsx';
import { count, figure } from '../../ui/format.ts';
import { Sign } from '../../ui/labels.tsx';
import type { Draft } from './draft.ts';
import { excerpt, type Hunk } from './text/lines.ts';
import type { Problem } from './text/problems.ts';

const ITEMS_MAX_COUNT = 50;
const CHOICES = [
  ['mine', 'Keep mine'],
  ['theirs', 'Keep theirs'],
  ['both', 'Keep both'],
] as const;

function Limited<T>({ items, render }: { items: readonly T[]; render: (item: T) => ComponentChildren }) {
  return (
    <ul class="plain-list config-list">
      {items.slice(0, ITEMS_MAX_COUNT).map(render)}
      {items.length > ITEMS_MAX_COUNT && <li class="hint">… and {figure(items.length - ITEMS_MAX_COUNT)} more</li>}
    </ul>
  );
}

function Problems({ draft: { editor, checker } }: { draft: Draft }) {
  const problems = checker.problems.value;
  const item = ({ from, to, severity, path, message, choices }: Problem) => (
    <li>
      <button type="button" class="config-jump" onClick={() => editor.reveal(from)}>
        <Sign tone={severity === 'error' ? 'bad' : 'warn'} />
        <span>
          <small>
            {severity === 'error' ? 'Line' : 'Warning in line'} {editor.lineAt(from)}
          </small>{' '}
          {path !== '' && <code>{path}</code>} <bdi>{message}</bdi>
        </span>
      </button>
      {choices !== undefined && (
        <div class="bar">
          {CHOICES.map(([name, label]) => (
            <button type="button" onClick={() => editor.replace({ from, to, insert: choices[name] })}>
              {label}
            </button>
          ))}
        </div>
      )}
    </li>
  );
  if (problems.length === 0) return null;
  return (
    <div id="config-problems">
      <h2>{count(problems.length, 'problem')}</h2>
      <Limited items={problems} render={item} />
    </div>
  );
}

/** Lists changed lines. With `onJump`, each place is a button. */
export function HunkList({ hunks, onJump }: { hunks: readonly Hunk[]; onJump?: (line: number) => void }) {
  const item = ({ at, removed, added }: Hunk) => {
    const [before, after] = [excerpt(removed), excerpt(added)];
    const content = (
      <span class="config-hunk">
        <small>
          Line {at + 1}
          {before === '' && after === '' && ': only blank lines'}
        </small>
        {before !== '' && <del>{before}</del>}
        {after !== '' && <ins>{after}</ins>}
      </span>
    );
    if (onJump === undefined) return <li>{content}</li>;
    return (
      <li>
        <button type="button" class="config-jump" onClick={() => onJump(at + 1)}>
          {content}
        </button>
      </li>
    );
  };
  return <Limited items={hunks} render={item} />;
}

/** Stands in for the node's diff, which needs a valid text, and which a large document gets only on request. */
const ChangedLines = ({ draft }: { draft: Draft }) =>
  draft.checker.problems.value.some(({ choices }) => choices !== undefined) ? null : (
    <HunkList hunks={draft.hunks.value} onJump={(line) => draft.editor.revealLine(line)} />
  );

function Changes({ draft, isBehind }: { draft: Draft; isBehind: boolean }) {
  const verdict = draft.checker.verdict.value;
  const preview = draft.checker.preview.value;
  const hint = (text: string) => <p class="hint">{text}</p>;
  if (verdict.kind === 'unedited')
    return hint('None yet. As you edit the text, its changes and their impact appear here.');
  if (verdict.kind === 'failed')
    return (
      <>
        <p role="status">
          <Sign tone="warn" /> The draft could not be checked. {verdict.reason}
        </p>
        <ChangedLines draft={draft} />
      </>
    );
  if (isBehind || preview?.revision !== draft.base.value.revision)
    return (
      <>
        {isBehind && hint('Carry your edits over to see their impact.')}
        {!isBehind && draft.isLarge && hint('This configuration is large, so it is validated only by Check and Apply.')}
        {!isBehind && !draft.isLarge && verdict.kind === 'invalid' && hint('Correct the errors to see the impact.')}
        <ChangedLines draft={draft} />
      </>
    );
  return (
    <>
      {verdict.kind === 'invalid' && hint('As of the last text without errors:')}
      <DiffView diff={preview.diff} />
    </>
  );
}

export function Review({ draft, isBehind }: { draft: Draft; isBehind: boolean }) {
  const { kind } = draft.checker.verdict.value;
  const isBusy = kind === 'checking' || kind === 'pending';
  return (
    <section class="panel config-review" aria-label="Problems and changes" aria-busy={isBusy} tabIndex={0}>
      <Problems draft={draft} />
      <div id="config-changes">
        <h2>Changes {kind === 'checking' && <small class="loading">Checking …</small>}</h2>
        <Changes draft={draft} isBehind={isBehind} />
      </div>
    </section>
  );
}
