// @ts-check
/** The Sessions page: list, find and remove sticky sessions. */
import { confirmDialog, fail, perform } from './actions.js';
import { LOCAL, request } from './api.js';
import { button, cell, element, show, table } from './dom.js';
import { clock, isolated } from './format.js';

/** @import { StickySession } from '@flotilla/shared/api' */

const PAGE_COUNT = 100;
const NONE =
  'No sessions. Only pools with source-ip, header or cookie-learn affinity store sessions. With cookie affinity, the clients store them.';

class SessionsPage {
  #pool = element('select', { 'aria-label': 'Pool', onchange: () => void this.#load() });
  #key = element('input', { type: 'search', placeholder: 'Address, header or cookie', 'aria-label': 'Session key' });
  #state = element('p', { class: 'hint', role: 'status' });
  #more = button('Show more', () => void this.#load(this.#cursor), { hidden: true });
  #table = table('Sessions', ['Session', 'Pool', 'Backend', 'Expires', 'Action']);
  /** @type {readonly StickySession[]} */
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
    const names = ['', ...(pools?.items ?? []).map((item) => item.name)];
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

  /** @param {StickySession} session */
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
    const query = { ...LOCAL, limit: PAGE_COUNT, pool: this.#pool.value || undefined, cursor: from ?? undefined };
    try {
      const page = await request('GET /v1/sessions', { query });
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
      const params = { pool: this.#pool.value, key };
      this.#items = [await request('GET /v1/sessions/:pool/:key', { params, query: LOCAL })];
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

  /** @param {StickySession} session */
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
    const run = () => request('DELETE /v1/sessions/:pool/:key', { params: { pool, key } });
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
    const run = () => request('DELETE /v1/sessions', { query: { pool } });
    if (await perform({ run, done: `The sessions of ${pool} were removed.` })) await this.#load();
  }
}

export const sessionsPage = () => new SessionsPage();
