// @ts-check
/** Revisions of the configuration: what each changed, and going back to it. */
import { ask, fail, open, perform } from './actions.js';
import { get, send } from './api.js';
import { diffView } from './diff.js';
import { button, element, show } from './dom.js';
import { foreign, timeTag } from './words.js';

const REVISIONS_COUNT = 50;
/** Renewed certificates and the states of backends stay as they are, as with `flotilla rollback`. */
const keep = ['certificates', 'states'];

/** @param {object} body @param {number} now only while this is the current one */
const rollBack = (body, now) => send('POST', '/v1/config/rollback', { body, revision: now });

/**
 * Its way back holds only until somebody else changes something: their change is not to be lost.
 * @param {() => Promise<any>} run @param {string} done @param {number} former
 */
export const changeConfig = (run, done, former) =>
  perform({
    run,
    done,
    undo: former > 0 ? ({ revision }) => rollBack({ revision: former }, revision) : undefined,
    undone: `The configuration is as in revision ${former} again.`,
  });

/** Shows what it would do and asks. @param {number} revision @param {number} current */
export async function goBack(revision, current) {
  try {
    const { changed, diff, warnings } = await send('POST', '/v1/config/rollback?dryRun=true', {
      body: { revision, keep },
    });
    const says = changed
      ? 'This changes on all nodes, also what others changed since then. Renewed certificates and the states of backends stay as they are:'
      : 'The configuration is the same as then.';
    const title = `Go back to revision ${revision}?`;
    const sure = await ask({ title, says: [says, diffView(diff, warnings)], confirm: 'Go back', danger: true });
    if (sure === null) return;
    await changeConfig(
      () => rollBack({ revision, keep }, current),
      `The configuration is as in revision ${revision} again.`,
      current,
    );
  } catch (error) {
    fail(error);
  }
}

/** @param {any} row of the history */
async function showRevision({ revision, summary, author }) {
  try {
    const { diff } = await get(`/v1/config/history/${revision}?consistency=local`);
    const content = element(
      'div',
      {},
      element('h2', { id: 'revision' }, `Revision ${revision}`),
      element('p', {}, foreign(summary), element('small', {}, ` ${author}`)),
      diff === null ? element('p', { class: 'hint' }, 'What it changed is no longer stored.') : diffView(diff),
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

/** @param {any} row @param {number} place 0: the present one @param {() => number} current */
const revisionLine = (row, place, current) =>
  element(
    'li',
    {},
    timeTag(row.at),
    element(
      'span',
      { class: 'text' },
      foreign(row.summary),
      element('small', {}, ` ${row.author}, revision ${row.revision}`),
    ),
    button('Show', () => void showRevision(row), { class: 'plain' }),
    place === 0
      ? element('small', {}, 'now')
      : button('Go back …', () => void goBack(row.revision, current()), { class: 'plain' }),
  );

/** @param {Element} list @param {() => number} current revision */
export async function showRevisions(list, current) {
  try {
    const { items } = await get(`/v1/config/history?consistency=local&limit=${REVISIONS_COUNT}`);
    const rows = items.map((/** @type {any} */ row, /** @type {number} */ place) => ({
      key: String(row.revision),
      data: place === 0,
      make: () => revisionLine(row, place, current),
    }));
    show(list, rows);
  } catch (error) {
    fail(error);
  }
}
