/** Modal dialogs. The browser's `dialog` element traps the focus, closes on Escape, and restores the focus afterwards. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { CloseButton } from './labels.tsx';

interface DialogProps {
  readonly title: string;
  /** Uses most of the window, for charts and long tables. */
  readonly wide?: boolean;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A dialog that is open for as long as it is rendered. */
export function Dialog({ title, wide = false, onClose, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  // Uses mousedown, because selecting text and releasing the button on the backdrop also fires a click there.
  const closeOnBackdrop = (event: MouseEvent) => {
    if (event.target !== element.current) return;
    event.preventDefault();
    onClose();
  };
  return (
    <dialog
      ref={element}
      class={wide ? 'wide' : ''}
      aria-labelledby={titleId}
      onCancel={onClose}
      onMouseDown={closeOnBackdrop}
    >
      <div>
        <div class="dialog-header row">
          <h2 id={titleId}>{title}</h2>
          <CloseButton label="Close" onClick={onClose} />
        </div>
        {children}
      </div>
    </dialog>
  );
}

export interface Confirmation {
  readonly title: string;
  /** The effects of the change. Named inputs are returned as form data. */
  readonly body: ComponentChildren;
  /** The label of the button that confirms. */
  readonly action: string;
  readonly danger?: boolean;
}

const pending = signal<(Confirmation & { readonly finish: (form: FormData | null) => void }) | null>(null);

/** Asks for confirmation. Resolves to the form data, or to null if the user cancels. */
export function confirm(confirmation: Confirmation): Promise<FormData | null> {
  pending.peek()?.finish(null);
  return new Promise((resolve) => {
    const finish = (form: FormData | null) => {
      pending.value = null;
      resolve(form);
    };
    pending.value = { ...confirmation, finish };
  });
}

// A confirmation belongs to the page that asked for it.
window.addEventListener('hashchange', () => pending.peek()?.finish(null));

export function ConfirmationDialog() {
  if (pending.value === null) return null;
  const { title, body, action, danger = false, finish } = pending.value;
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    finish(new FormData(event.currentTarget as HTMLFormElement));
  };
  return (
    <Dialog key={title} title={title} onClose={() => finish(null)}>
      <form onSubmit={submit}>
        {body}
        <div class="bar buttons">
          <button type="button" onClick={() => finish(null)}>
            Cancel
          </button>
          <button type="submit" class={danger ? 'primary danger' : 'primary'}>
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
