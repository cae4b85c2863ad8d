// @ts-check
/** The Configuration page: edit the YAML, preview the changes and apply them. */
import { confirmDialog, fail } from './actions.js';
import { dryRun, getConfigYaml, request } from './api.js';
import { diffView } from './diff.js';
import { button, element } from './dom.js';
import { changeConfig, confirmRollback, showRevisions } from './revisions.js';

/** @import { DryRunResponse } from '@flotilla/shared/api' */

/** Shown in the editor if the cluster has no configuration yet. */
const EXAMPLE = `# An example. Change names and addresses, then apply it.
listeners:
  - name: web
    port: 8080
    protocol: http
    routes:
      - match: {}
        pool: app
pools:
  - name: app
    health: { path: / }
    backends:
      - { id: b1, address: "127.0.0.1:9101" }
      - { id: b2, address: "127.0.0.1:9102" }
`;

class ConfigPage {
  #app;
  #editor = element('textarea', {
    id: 'document',
    spellcheck: 'false',
    'aria-label': 'Configuration as YAML',
    rows: '30',
  });
  #state = element('p', { class: 'hint', role: 'status' }, 'Loading …');
  #result = element('div', { id: 'result' });
  #revisions = element('ol', { class: 'events panel', id: 'revisions' });
  /** The text and revision that were loaded into the editor. */
  #base = { text: '', revision: -1 };
  #shownRevision = -1;
  root;

  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.#app = app;
    const buttons = [
      button('Reload', () => void this.#load()),
      button('Check', () => void this.#check()),
      button('Apply …', () => void this.#apply(), { class: 'main' }),
    ];
    const left = [element('h2', {}, 'Configuration'), this.#state, this.#editor];
    this.root = element(
      'div',
      { class: 'split' },
      element('section', { class: 'column' }, ...left, element('div', { class: 'buttons' }, ...buttons), this.#result),
      element('section', { class: 'column' }, element('h2', {}, 'Revisions'), this.#revisions),
    );
    void this.#load();
    const wanted = Number(app.route.query.get('back'));
    if (wanted > 0) void confirmRollback(wanted, this.#revision());
  }

  /** @param {import('./feed.js').Data} data */
  update({ status }) {
    const { revision } = status;
    if (revision === this.#shownRevision) return;
    this.#shownRevision = revision;
    void showRevisions(this.#revisions, () => this.#revision());
    if (this.#base.revision < 0 || revision === this.#base.revision) return;
    if (this.#editor.value === this.#base.text) void this.#load();
    else
      this.#state.textContent = `The configuration has changed from revision ${this.#base.revision} to ${revision}, so your edits cannot be applied. Copy them, then reload.`;
  }

  #revision() {
    return this.#app.feed.data.status.revision;
  }

  async #load() {
    try {
      const { yaml, revision } = await getConfigYaml();
      const isEmpty = revision === 0;
      this.#base = { text: isEmpty ? EXAMPLE : yaml, revision };
      this.#editor.value = this.#base.text;
      this.#result.replaceChildren();
      this.#state.textContent = isEmpty
        ? 'There is no configuration yet. This is an example.'
        : `Revision ${revision}. Use Check to preview your changes. Nothing changes until you apply them.`;
    } catch (error) {
      fail(error);
    }
  }

  /** @returns {Promise<DryRunResponse | null>} the result of a dry run, or null if it failed */
  async #check() {
    this.#result.replaceChildren();
    try {
      const result = await dryRun('PUT /v1/config', { yaml: this.#editor.value });
      const title = element('h3', {}, 'Preview of changes');
      this.#result.replaceChildren(title, diffView(result.diff, result.warnings));
      return result;
    } catch (error) {
      fail(error);
      return null;
    }
  }

  async #apply() {
    const result = await this.#check();
    if (result === null) return;
    const paragraphs = ['These changes will be applied on all nodes:', diffView(result.diff, result.warnings)];
    if ((await confirmDialog({ title: 'Apply the configuration?', paragraphs, confirm: 'Apply' })) === null) return;
    const { revision } = this.#base;
    const run = () => request('PUT /v1/config', { yaml: this.#editor.value, revision });
    if (await changeConfig(run, 'The configuration was applied.', revision)) await this.#load();
  }
}

/** @param {import('./app.js').App} app */
export const configPage = (app) => new ConfigPage(app);
