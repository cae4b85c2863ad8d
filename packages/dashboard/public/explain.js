// @ts-check
/** Where a request would go, and why. It sends none. */
import { fail } from './actions.js';
import { get, part } from './api.js';
import { cell, element, show, table } from './dom.js';
import { listed } from './steering.js';
import { badge, foreign, percent } from './words.js';

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'];

/** @param {string} label @param {HTMLElement} field */
const labelled = (label, field) => element('label', {}, element('span', {}, label), field);

/** @param {string} name @param {string} value @param {string} [placeholder] */
const input = (name, value, placeholder = '') => element('input', { name, value, placeholder, spellcheck: 'false' });

/** @param {any} pool */
function poolPart({ pool, splitRatio, why, choice, key, candidates }) {
  const { table: whole, body } = table(`Backends of ${pool}`, ['Backend', 'Share', 'Verdict', 'State', 'Why none']);
  const rows = candidates.map((/** @type {any} */ one) => ({
    key: one.backend,
    data: one,
    make: () =>
      element(
        'tr',
        {},
        element('td', { class: 'name' }, element('strong', {}, one.backend), one.backend === choice && ' ← this one'),
        cell('Share', { class: 'num' }, percent(one.shareRatio)),
        cell(
          'Verdict',
          {},
          badge(one.verdict === 'up' ? 'good' : one.verdict === 'unknown' ? 'quiet' : 'bad', one.verdict),
        ),
        cell('State', {}, one.state),
        cell('Why none', {}, one.reason),
      ),
  }));
  show(body, rows);
  const part = splitRatio < 1 ? ` (${percent(splitRatio)} of the requests)` : '';
  return element(
    'section',
    {},
    element('h3', {}, `Pool ${pool}${part}: ${choice ?? 'no fixed backend'}`),
    element('p', {}, why, key !== '' && ' Key: ', key !== '' && foreign(key)),
    element('div', { class: 'panel scroll' }, whole),
  );
}

/** How the request finds a node. @param {any} answer */
function wayParts({ resolvedBy: dns, reachedBy }) {
  return [
    dns !== null && element('p', {}, `DNS answers ${dns.name} with ${listed(dns.answers) || 'nothing'}.`),
    ...reachedBy.map((/** @type {any} */ { address, holders }) =>
      element('p', {}, `${address.split('/')[0]} leads to ${listed(holders) || 'no node'}.`),
    ),
  ];
}

/** @param {any} answer */
function answerParts({ route, refusal, match, action, pools }) {
  if (route < 0) return [element('p', {}, badge('bad', `No route takes it: the client gets an error (${refusal}).`))];
  const conditions = Object.entries(match ?? {}).filter(
    ([, value]) => value !== null && value !== '' && JSON.stringify(value) !== '[]',
  );
  const by =
    conditions.length === 0
      ? 'It takes everything'
      : `Its conditions: ${conditions.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ')}`;
  return [
    element('p', {}, badge('good', `Route ${route + 1} of the listener takes it.`), ` ${by}.`),
    pools.length === 0 && element('p', {}, `It answers by itself: ${JSON.stringify(action)}`),
    ...pools.map(poolPart),
  ];
}

export function explainPage() {
  const listener = element('select', { name: 'listener', required: true });
  const result = element('div', { 'aria-live': 'polite' });
  get('/v1/listeners?consistency=local').then(({ items }) => {
    listener.append(
      ...items.map((/** @type {any} */ { name, port, addresses = [] }) =>
        element(
          'option',
          { value: name },
          `${name}, port ${port}${addresses.length > 0 ? ` of ${listed(addresses)}` : ''}`,
        ),
      ),
    );
    if (items.length === 0) result.replaceChildren(element('p', { class: 'hint' }, 'There is no listener yet.'));
  }, fail);

  /** @param {any} event */
  async function explain(event) {
    event.preventDefault();
    const form = new FormData(event.target);
    const headers = String(form.get('headers'))
      .split('\n')
      .filter((line) => line.trim() !== '');
    const single = ['listener', 'method', 'host', 'path', 'clientIp'].filter((name) => form.get(name) !== '');
    const query = [
      ...single.map((name) => [name, String(form.get(name))]),
      ...headers.map((line) => ['header', line.trim()]),
    ];
    try {
      const answer = await get(
        `/v1/explain?consistency=local&${query.map(([name, value]) => `${name}=${part(value ?? '')}`).join('&')}`,
      );
      result.replaceChildren(...[...wayParts(answer), ...answerParts(answer)].filter((one) => one !== false));
    } catch (error) {
      result.replaceChildren();
      fail(error);
    }
  }

  const form = element(
    'form',
    { class: 'fields panel', onsubmit: (event) => void explain(event) },
    labelled('Listener', listener),
    labelled('Method', element('select', { name: 'method' }, ...METHODS.map((one) => element('option', {}, one)))),
    labelled('Host', input('host', '', 'www.example.com')),
    labelled('Path', input('path', '/')),
    labelled('Client address', input('clientIp', '', '127.0.0.1')),
    labelled(
      'Headers',
      element('textarea', { name: 'headers', rows: '2', placeholder: 'cookie: a=b', spellcheck: 'false' }),
    ),
    element('div', { class: 'buttons' }, element('button', { class: 'main' }, 'Explain')),
  );
  return {
    root: element(
      'section',
      { class: 'column' },
      element('h2', {}, 'Explain'),
      element('p', { class: 'hint' }, 'Shows which route, pool and backend a request would get. Nothing is sent.'),
      form,
      result,
    ),
    update: () => undefined,
  };
}
