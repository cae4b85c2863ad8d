/** Runs changes, reports their results and offers to undo them. The messages take their own space below the page. */
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { ApiError, errorText } from '../api/client.ts';
import { refreshAll } from '../api/poll.ts';
import { CloseButton, Sign } from './labels.tsx';

const SUCCESS_SHOWN_MS = 30_000;
const SLOW_AFTER_MS = 700;
const SUCCESSES_MAX_COUNT = 3;
const DETAILS_MAX_COUNT = 8;

interface Success {
  readonly id: number;
  readonly text: string;
  readonly undo: (() => Promise<unknown>) | undefined;
}

const successes = signal<readonly Success[]>([]);
/** Only the error of the latest action is shown. */
const failure = signal<{ readonly error: unknown } | null>(null);
/** The number of changes that the cluster has not confirmed within `SLOW_AFTER_MS`. */
const slowCount = signal(0);
let lastId = 0;

type Message<T> = string | ((result: T) => string);

export interface Change<T> {
  readonly run: () => Promise<T>;
  /** The message after a success. */
  readonly done: Message<T>;
  readonly undo?: ((result: T) => Promise<unknown>) | undefined;
  readonly undone?: Message<T>;
}

/** Runs a change and reports its result. Resolves to true if it succeeded. */
export async function perform<T>({ run, done, undo, undone = 'Undone.' }: Change<T>): Promise<boolean> {
  clearError();
  let isSlow = false;
  const timer = setTimeout(() => {
    isSlow = true;
    slowCount.value++;
  }, SLOW_AFTER_MS);
  try {
    const result = await run();
    const textOf = (message: Message<T>): string => (typeof message === 'string' ? message : message(result));
    const revert = undo && (() => perform({ run: () => undo(result), done: textOf(undone) }));
    successes.value = [...successes.peek(), { id: ++lastId, text: textOf(done), undo: revert }].slice(
      -SUCCESSES_MAX_COUNT,
    );
    return true;
  } catch (error) {
    showError(error);
    return false;
  } finally {
    clearTimeout(timer);
    if (isSlow) slowCount.value--;
    refreshAll();
  }
}

/** Reports a failed action, until the next action, a change of page, or the recovery of the cluster. */
export function showError(error: unknown): void {
  failure.value = { error };
}

export function clearError(): void {
  failure.value = null;
}

function SuccessMessage({ id, text, undo }: Success) {
  const element = useRef<HTMLDivElement>(null);
  const dismiss = () => {
    successes.value = successes.peek().filter((other) => other.id !== id);
  };
  useEffect(() => {
    const timer = setInterval(() => {
      if (element.current?.matches(':hover, :focus-within') !== true) dismiss();
    }, SUCCESS_SHOWN_MS);
    return () => clearInterval(timer);
  }, []);
  const revert = () => {
    dismiss();
    void undo?.();
  };
  return (
    <div class="row notification" ref={element}>
      <Sign tone="good" />
      <div>{text}</div>
      {undo !== undefined && (
        <button type="button" class="primary" onClick={revert}>
          Undo
        </button>
      )}
      <CloseButton onClick={dismiss} />
    </div>
  );
}

function ErrorMessage({ error }: { error: unknown }) {
  const details = error instanceof ApiError ? error.details : [];
  return (
    <div class="row notification failed" role="alert">
      <Sign tone="bad" />
      <div>
        {errorText(error)}
        {details.length > 0 && (
          <ul>
            {details.slice(0, DETAILS_MAX_COUNT).map(({ path, message }) => (
              <li>{`${path}: ${message}`}</li>
            ))}
            {details.length > DETAILS_MAX_COUNT && <li>… and {details.length - DETAILS_MAX_COUNT} more</li>}
          </ul>
        )}
      </div>
      <CloseButton onClick={clearError} />
    </div>
  );
}

export const Notifications = () => (
  <section id="notifications" aria-label="Results of changes">
    <div role="status">
      {successes.value.map((success) => (
        <SuccessMessage key={success.id} {...success} />
      ))}
      {slowCount.value > 0 && <p class="row notification hint">Waiting for the cluster to confirm the change …</p>}
    </div>
    {failure.value !== null && <ErrorMessage error={failure.value.error} />}
  </section>
);
