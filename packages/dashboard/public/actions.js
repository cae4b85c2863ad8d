// @ts-check
/** Confirmation dialogs for changes, and notifications that report the result and offer to undo it. */
import { ApiError, errorText } from './api.js';
import { button, byId, element } from './dom.js';

const NOTE_MS = 30_000;
const NOTES_COUNT = 4;
/** Maximum number of validation errors shown for a rejected document. */
const DETAILS_COUNT = 8;

/** Called after each change, so that the page refreshes immediately. @type {() => void} */
let changed = () => undefined;

/** @param {() => void} onChanged */
export function whenChanged(onChanged) {
  changed = onChanged;
}

/**
 * @typedef {object} Confirmation
 * @property {string} title
 * @property {(Node | string)[]} paragraphs the effects of the change
 * @property {string} confirm label of the confirm button
 * @property {boolean} [danger]
 */

/**
 * Shows a confirmation dialog. Resolves to the form data, or null if the user cancels.
 * @param {Confirmation} question @returns {Promise<FormData | null>}
 */
export function confirmDialog({ title, paragraphs, confirm, danger = false }) {
  const id = `ask-${Math.random().toString(36).slice(2)}`;
  const form = element(
    'form',
    { method: 'dialog' },
    element('h2', { id }, title),
    ...paragraphs.map((paragraph) => (typeof paragraph === 'string' ? element('p', {}, paragraph) : paragraph)),
    element(
      'div',
      { class: 'buttons' },
      button('Cancel', () => dialog.close('')),
      element('button', { value: 'yes', class: danger ? 'main danger' : 'main' }, confirm),
    ),
  );
  const dialog = open(form, id);
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      resolve(dialog.returnValue === 'yes' ? new FormData(form) : null);
    });
  });
}

/** @param {HTMLElement} content @param {string} labelledBy @returns {HTMLDialogElement} removes itself when closed */
export function open(content, labelledBy) {
  const dialog = element('dialog', { 'aria-labelledby': labelledBy }, content);
  dialog.addEventListener('close', () => dialog.remove());
  dialog.addEventListener('click', (event) => {
    if (event.target === dialog) dialog.close('');
  });
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * Runs a change and shows a notification, with an Undo button if `undo` is given.
 * @template T
 * @param {object} change
 * @param {() => Promise<T>} change.run
 * @param {string} change.done
 * @param {((result: T) => Promise<unknown>) | undefined} [change.undo]
 * @param {string} [change.undone]
 * @returns {Promise<boolean>} whether the change succeeded
 */
export async function perform({ run, done, undo, undone = 'Undone.' }) {
  try {
    const result = await run();
    const back = undo === undefined ? undefined : () => perform({ run: () => undo(result), done: undone });
    note(done, back);
    return true;
  } catch (error) {
    fail(error);
    return false;
  } finally {
    changed();
  }
}

/** @param {unknown} error */
export function fail(error) {
  const details = error instanceof ApiError ? error.details : [];
  const lines = details.slice(0, DETAILS_COUNT).map(({ path, message }) => element('li', {}, `${path}: ${message}`));
  const more = details.length > lines.length && element('li', {}, `… and ${details.length - lines.length} more`);
  addNotification(
    element('div', { class: 'note bad-edge', role: 'alert' }, errorText(error), element('ul', {}, ...lines, more)),
  );
}

/** @param {string} text @param {(() => Promise<unknown>) | undefined} undo */
function note(text, undo) {
  const notification = element('div', { class: 'note', role: 'status' }, text);
  if (undo !== undefined) {
    const back = () => {
      notification.remove();
      void undo();
    };
    notification.append(' ', button('Undo', back, { class: 'main' }));
  }
  addNotification(notification);
  setTimeout(function end() {
    // Keep the notification while it is hovered or focused.
    if (notification.matches(':hover, :focus-within')) setTimeout(end, NOTE_MS);
    else notification.remove();
  }, NOTE_MS);
}

/** @param {HTMLElement} notification */
function addNotification(notification) {
  notification.append(
    ' ',
    button('✕', () => notification.remove(), { class: 'plain', 'aria-label': 'Dismiss' }),
  );
  const notes = byId('notes');
  notes.append(notification);
  while (notes.childElementCount > NOTES_COUNT) notes.firstElementChild?.remove();
}
