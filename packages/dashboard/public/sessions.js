// @ts-check
/** The Sessions page: list, find and remove sticky sessions. */
import { confirmDialog, fail, perform } from './actions.js';
import { get, encodePart, send } from './api.js';
import { button, cell, element, show, table } from './dom.js';
import { clock, isolated } from './format.js';

const PAGE_COUNT = 100;
const NONE =
  'No sessions. Only pools with source-ip, header or cookie-learn affinity store sessions. With cookie affinity, the clients store them.';

class SessionsPage {
  #pool = /** @type {HTMLSelectElement} */ (
    element('select', { 'aria-label': 'Pool', onchange: () => void this.#load() })
  );
  #key = /** @type {HTMLInputElement} */ (
    element('input', { type: 'search', placeholder: 'Address, header or cookie', 'aria-label': 'Session key' })
  );
  #state = element('p', { class: 'hint', role: 'status' });
  #more = button('Show more', () => void this.#load(this.#cursor), { hidden: true });
  #table = table('Sessions', ['Session', 'Pool', 'Backend', 'Expires', 'Action']);
  /** @type {any[]} */
  #items = [];
  /** @type {string | null} */
  #cursor = null;
  root;

  constructor() {
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      void this.#find();
    };
    const bar = element(
      'form',
      { class: 'bar', onsubmit },
      element('h2', {}, 'Sessions'),
      this.#pool,
      this.#key,
      element('button', {}, 'Find'),
      button('Remove all …', () => void this.#removeAll()),
    );
    const list = element('div', { class: 'panel scroll' }, this.#table.table);
    this.root = element('section', { class: 'column' }, bar, this.#state, list, this.#more);
    void this.#load();
  }

  /** @param {import('./feed.js').Data} data */
  update({ pools }) {
    const names = ['', ...(pools?.items ?? []).map((/** @type {any} */ item) => item.name)];
    const option = (/** @type {string} */ name) => element('option', { value: name }, name || 'All pools');
    show(
      this.#pool,
      names.map((name) => ({ key: name, data: name, make: () => option(name) })),
    );
  }

  #draw() {
    show(
      this.#table.body,
      this.#items.map((item) => ({ key: `${item.pool}/${item.key}`, data: item, make: () => this.#row(item) })),
    );
    this.#more.hidden = this.#cursor === null;
    this.#state.textContent = this.#items.length === 0 ? NONE : '';
  }

  /** @param {any} session */
  #row(session) {
    return element(
      'tr',
      {},
      element('td', { class: 'name' }, isolated(session.key)),
      cell('Pool', {}, session.pool),
      cell('Backend', {}, session.backend),
      cell('Expires', { class: 'num' }, clock(session.expiresAt)),
      cell(
        'Action',
        {},
        button('Remove …', () => void this.#remove(session)),
      ),
    );
  }

  /** @param {string | null} [from] */
  async #load(from = null) {
    const pool = this.#pool.value;
    const query = `${pool === '' ? '' : `&pool=${encodePart(pool)}`}${from === null ? '' : `&cursor=${encodePart(from)}`}`;
    try {
      const page = await get(`/v1/sessions?consistency=local&limit=${PAGE_COUNT}${query}`);
      this.#items = from === null ? page.items : [...this.#items, ...page.items];
      this.#cursor = page.cursor;
      this.#draw();
    } catch (error) {
      fail(error);
    }
  }

  async #find() {
    const key = this.#key.value.trim();
    if (key === '') return this.#load();
    if (!this.#hasPool()) return undefined;
    try {
      this.#items = [await get(`/v1/sessions/${encodePart(this.#pool.value)}/${encodePart(key)}?consistency=local`)];
      this.#cursor = null;
      return this.#draw();
    } catch (error) {
      return fail(error);
    }
  }

  /** Checks that a pool is selected, and asks for one if not. Session keys are scoped to a pool. */
  #hasPool() {
    if (this.#pool.value === '') this.#state.textContent = 'Choose a pool first.';
    return this.#pool.value !== '';
  }

  /** @param {any} session */
  async #remove({ pool, key, backend }) {
    const paragraphs = [
      `The client's next request may go to a backend other than ${backend}. It would lose any state stored only there, such as a shopping cart.`,
      'This cannot be undone.',
    ];
    if (
      (await confirmDialog({ title: `Remove the session ${key}?`, paragraphs, confirm: 'Remove', danger: true })) ===
      null
    )
      return;
    const run = () => send('DELETE', `/v1/sessions/${encodePart(pool)}/${encodePart(key)}`);
    if (await perform({ run, done: 'The session was removed.' })) await this.#load();
  }

  async #removeAll() {
    if (!this.#hasPool()) return;
    const pool = this.#pool.value;
    const paragraphs = [
      `All clients of pool ${pool} may move to other backends. They would lose any state stored on a single backend, such as shopping carts and logins.`,
      'This cannot be undone.',
    ];
    const title = `Remove all sessions of ${pool}?`;
    if ((await confirmDialog({ title, paragraphs, confirm: 'Remove all', danger: true })) === null) return;
    const run = () => send('DELETE', `/v1/sessions?pool=${encodePart(pool)}`);
    if (await perform({ run, done: `The sessions of ${pool} were removed.` })) await this.#load();
  }
}

export const sessionsPage = () => new SessionsPage();
