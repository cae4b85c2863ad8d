/**
 * Stores the draft for as long as the tab is open, and warns before the tab is closed. This is part of the main bundle,
 * because the warning is also needed if the editor has not been opened since a reload.
 */
import { tabStorage } from '../../ui/storage.ts';

const KEY = 'flotilla-draft';

/** A revision of the configuration, as YAML without defaults. */
export interface Snapshot {
  readonly revision: number;
  readonly text: string;
}

export interface StoredDraft {
  /** The revision that was edited. It is needed to merge later changes. */
  readonly base: Snapshot;
  readonly text: string;
  readonly cursor: number;
  readonly showsDefaults: boolean;
  /** Private keys or values of secrets were removed from the text. */
  readonly isIncomplete: boolean;
}

let hasDraft = tabStorage.get(KEY) !== null;

window.addEventListener('beforeunload', (event) => {
  if (hasDraft) event.preventDefault();
});

export const hasUnappliedDraft = (): boolean => hasDraft;

export function storedDraft(): StoredDraft | null {
  try {
    const draft = JSON.parse(tabStorage.get(KEY) ?? 'null') as StoredDraft | null;
    return typeof draft?.text === 'string' && typeof draft.base.text === 'string' ? draft : null;
  } catch {
    // Another version of the dashboard may have stored another format.
    return null;
  }
}

/** Returns false if the browser has not stored it. */
export const storeDraft = (draft: StoredDraft): boolean => tabStorage.set(KEY, JSON.stringify(draft));

/** Turns the warning on, or turns it off and deletes the stored draft. */
export function setHasDraft(value: boolean): void {
  hasDraft = value;
  if (!value) tabStorage.set(KEY, null);
}
