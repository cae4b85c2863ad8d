// @ts-check
/** The list of configuration revisions, with their diffs and rollback. */
import { confirmDialog, fail, open, perform } from './actions.js';
import { dryRun, LOCAL, request } from './api.js';
import { diffView } from './diff.js';
import { button, element, show } from './dom.js';
import { isolated, timeTag } from './format.js';

/** @import { RevisionSummary } from '@flotilla/shared/api' */

const REVISIONS_COUNT = 50;
/** A rollback keeps renewed certificates and backend states, like `flotilla rollback`. */
const keep = ['certificates', 'states'];

/** @param {object} body @param {number} now the revision that must still be current */
const rollBack = (body, now) => request('POST /v1/config/rollback', { body, revision: now });

/**
 * Runs a configuration change. Undo fails if there has been another change since, so that it is not lost.
 * @param {() => Promise<{ revision: number }>} run @param {string} done @param {number} previous
 */
export const changeConfig = (run, done, previous) =>
  perform({
    run,
    done,
    undo: previous > 0 ? ({ revision }) => rollBack({ revision: previous }, revision) : undefined,
    undone: `Rolled back to revision ${previous}.`,
  });

/** Previews a rollback and runs it after confirmation. @param {number} revision @param {number} current */
export async function confirmRollback(revision, current) {
  try {
    const { changed, diff, warnings } = await dryRun('POST /v1/config/rollback', {
      body: { revision, keep },
    });
    const intro = changed
      ? 'This reverts all later changes on all nodes, including those made by others. Renewed certificates and backend states are kept:'
      : 'The current configuration is the same as in that revision.';
    const title = `Roll back to revision ${revision}?`;
    const confirmed = await confirmDialog({
      title,
      paragraphs: [intro, diffView(diff, warnings)],
      confirm: 'Roll back',
      danger: true,
    });
    if (confirmed === null) return;
    await changeConfig(() => rollBack({ revision, keep }, current), `Rolled back to revision ${revision}.`, current);
  } catch (error) {
    fail(error);
  }
}

/** @param {RevisionSummary} row */
async function showRevision({ revision, summary, author }) {
  try {
    const { diff } = await request('GET /v1/config/history/:revision', { params: { revision }, query: LOCAL });
    const content = element(
      'div',
      {},
      element('h2', { id: 'revision' }, `Revision ${revision}`),
      element('p', {}, isolated(summary), element('small', {}, ` ${author}`)),
      diff === null
        ? element('p', { class: 'hint' }, 'The changes in this revision are no longer stored.')
        : diffView(diff),
      element(
        'div',
        { class: 'buttons' },
        button('Close', () => dialog.close(), { class: 'main' }),
      ),
    );
    const dialog = open(content, 'revision');
  } catch (error) {
    fail(error);
  }
}

/** @param {RevisionSummary} row @param {number} index 0 for the current revision @param {() => number} current */
const revisionLine = (row, index, current) =>
  element(
    'li',
    {},
    timeTag(row.at),
    element(
      'span',
      { class: 'text' },
      isolated(row.summary),
      element('small', {}, ` ${row.author}, revision ${row.revision}`),
    ),
    button('Show', () => void showRevision(row), { class: 'plain' }),
    index === 0
      ? element('small', {}, 'current')
      : button('Roll back …', () => void confirmRollback(row.revision, current()), { class: 'plain' }),
  );

/** @param {Element} list @param {() => number} current returns the current revision */
export async function showRevisions(list, current) {
  try {
    const { items } = await request('GET /v1/config/history', { query: { ...LOCAL, limit: REVISIONS_COUNT } });
    const rows = items.map((row, index) => ({
      key: String(row.revision),
      data: index === 0,
      make: () => revisionLine(row, index, current),
    }));
    show(list, rows);
  } catch (error) {
    fail(error);
  }
}
