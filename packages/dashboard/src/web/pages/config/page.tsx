/** The Configuration page: the editor, which is loaded on first use, and the history. */
import type { FunctionComponent } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Revisions } from '../../changes/revisions.tsx';
import { Notice, PageHeader } from '../../ui/page.tsx';
import { storedDraft } from './draft-storage.ts';

let LoadedEditor: FunctionComponent | undefined;

function LazyEditor() {
  const [state, setState] = useState<'loading' | 'loaded' | 'failed'>('loading');
  useEffect(() => {
    import('./editor.tsx').then(
      ({ Editor }) => {
        LoadedEditor = Editor;
        setState('loaded');
      },
      () => setState('failed'),
    );
  }, []);
  if (LoadedEditor !== undefined) return <LoadedEditor />;
  return (
    <>
      <PageHeader title="Configuration" />
      {state === 'failed' ? (
        <Notice tone="bad">
          The editor could not be loaded. The node may be unreachable, or it may have been upgraded.{' '}
          {storedDraft() !== null && 'Your draft is kept. '}
          <button type="button" onClick={() => location.reload()}>
            Reload the page
          </button>
        </Notice>
      ) : (
        <p class="hint loading config-placeholder">Loading …</p>
      )}
    </>
  );
}

export const ConfigPage = () => (
  <>
    <LazyEditor />
    <Revisions />
  </>
);
