// @ts-check
/** Actions and the details dialog for one backend. */
import { confirmDialog, fail, open as openDialog, perform } from './actions.js';
import { get, encodePart, send } from './api.js';
import { button, cell, element, show, table } from './dom.js';
import { eventText } from './events.js';
import { isDown } from './summary.js';
import { badge, clock, count, duration, abbreviated, timeTag } from './format.js';

const EVENTS_SHOWN_COUNT = 8;

/** @typedef {import('./backends.js').Backend} Backend */

/** @param {string} pool @param {string} id */
const pathOf = (pool, id) => `/v1/pools/${encodePart(pool)}/backends/${encodePart(id)}`;

/**
 * Returns the ids of the other backends in the pool that accept new requests.
 * @param {Backend} backend @param {import('./feed.js').Data} data @returns {string[]}
 */
function remaining({ pool, config }, { pools, discoveries, health }) {
  const down = new Set(health.items.filter(isDown).map((/** @type {any} */ item) => `${item.pool}/${item.backend}`));
  const lists = [pools.items.find((/** @type {any} */ item) => item.name === pool), ...(discoveries?.items ?? [])];
  return lists
    .filter((item) => item !== undefined && (item.name === pool || item.pool === pool))
    .flatMap(({ backends }) => backends)
    .filter(
      ({ id, state, weight }) => id !== config.id && state === 'enabled' && weight > 0 && !down.has(`${pool}/${id}`),
    )
    .map(({ id }) => id);
}

/** @param {string} pool @param {string[]} rest */
const restText = (pool, rest) =>
  rest.length === 0
    ? `No other backend in pool ${pool} is available. New requests will fail with 503.`
    : `${count(rest.length, 'backend')} ${rest.length === 1 ? 'remains' : 'remain'}: ${abbreviated(rest)}.`;

/**
 * Resolves to whether the backend now has the given weight.
 * @param {Backend} backend @param {number} weight @param {import('./feed.js').Data} data
 */
export async function setWeight(backend, weight, data) {
  const { pool, config } = backend;
  const { id, weight: previous } = config;
  if (weight === previous) return true;
  const rest = remaining(backend, data);
  if (weight === 0 && rest.length === 0) {
    const paragraphs = [restText(pool, rest)];
    if (
      (await confirmDialog({
        title: `Stop sending requests to ${id}?`,
        paragraphs,
        confirm: 'Set weight 0',
        danger: true,
      })) === null
    )
      return false;
  }
  return perform({
    run: () => send('PATCH', pathOf(pool, id), { body: { weight } }),
    done: `${pool}/${id}: weight ${previous} → ${weight}.`,
    undo: () => send('PATCH', pathOf(pool, id), { body: { weight: previous } }),
    undone: `${pool}/${id} has weight ${previous} again.`,
  });
}

/** @param {Backend} backend @param {string} state @param {import('./feed.js').Data} data */
export async function setState(backend, state, data) {
  const { pool, config } = backend;
  const { id, state: previous } = config;
  if (state !== 'enabled') {
    const rest = remaining(backend, data);
    // Read the current count, because rows are not rebuilt when it changes.
    const { open = 0 } =
      data['load']?.items.find((/** @type {any} */ item) => item.pool === pool && item.backend === id) ?? {};
    const opened = open ? `${count(open, 'open request')} on this node will finish first. ` : '';
    const what =
      state === 'draining'
        ? 'It will only receive requests from existing sticky sessions.'
        : 'It will receive no requests. Its sticky sessions will move to other backends.';
    const confirmed = await confirmDialog({
      title: state === 'draining' ? `Drain ${id}?` : `Put ${id} into maintenance?`,
      paragraphs: [what, `${opened}${restText(pool, rest)}`],
      confirm: state === 'draining' ? 'Drain' : 'Start maintenance',
      danger: rest.length === 0,
    });
    if (confirmed === null) return;
  }
  await perform({
    run: () => send('PATCH', pathOf(pool, id), { body: { state } }),
    done: `${pool}/${id} is ${state}.`,
    undo: () => send('PATCH', pathOf(pool, id), { body: { state: previous } }),
    undone: `${pool}/${id} is ${previous} again.`,
  });
}

/** Explains why a backend is held down even if its health checks pass. @param {any} health */
function holdReasons({ holdUntilMs, ejectedUntilMs, flapCount }) {
  const now = Date.now();
  return [
    ...(ejectedUntilMs > now
      ? [`Ejected for another ${duration(ejectedUntilMs - now)} because client requests failed.`]
      : []),
    ...(holdUntilMs > now
      ? [`Held down for another ${duration(holdUntilMs - now)} because it went down ${flapCount} times.`]
      : []),
  ];
}

/** @param {any} observer */
const observerRow = ({ node, ok, at, latencyMs, detail, counts, why }) => ({
  key: node,
  data: [ok, at, detail, counts],
  make: () =>
    element(
      'tr',
      {},
      element('td', { class: 'name' }, element('strong', {}, node)),
      cell('Result', {}, badge(ok ? 'good' : 'bad', ok ? 'up' : 'down')),
      cell('Details', {}, detail, !counts && element('small', {}, ` not counted: ${why}`)),
      cell('Latency', { class: 'num' }, ok ? `${latencyMs.toFixed(1)} ms` : '–'),
      cell('Since', { class: 'num' }, clock(at)),
    ),
});

/** @param {string} pool @param {string} id @param {import('./app.js').App} app */
export async function backendDetails(pool, id, app) {
  const query = `consistency=local&pool=${encodePart(pool)}&backend=${encodePart(id)}`;
  let health;
  try {
    [health] = (await get(`/v1/health?${query}`)).items;
  } catch (error) {
    return fail(error);
  }
  const name = `${pool}/${id}`;
  const { table: seen, body } = table(`Health checks of ${id}`, ['Node', 'Result', 'Details', 'Latency', 'Since']);
  show(body, (health?.observers ?? []).map(observerRow));
  const events = app.feed.data['events'].items.filter(
    (/** @type {any} */ item) => item.target.includes(name) || item.summary.includes(name),
  );
  const past = events
    .slice(0, EVENTS_SHOWN_COUNT)
    .map((/** @type {any} */ item) =>
      element('li', {}, timeTag(item.timeMs), element('span', { class: 'text' }, eventText(item))),
    );
  const toCharts = () => {
    dialog.close();
    location.hash = `#/?backend=${encodeURIComponent(name)}`;
  };
  const verdictText = health === undefined ? 'Not checked yet.' : `${health.verdict}: ${health.reason}.`;
  const content = element(
    'div',
    {},
    element('h2', { id: 'details' }, name),
    element('p', {}, verdictText),
    ...(health === undefined ? [] : holdReasons(health)).map((item) => element('p', { class: 'warn' }, item)),
    element('div', { class: 'scroll' }, seen),
    past.length > 0 && element('h3', {}, 'Recent events'),
    element('ol', { class: 'events' }, ...past),
    element(
      'div',
      { class: 'buttons' },
      button('Charts', toCharts),
      button('Close', () => dialog.close(), { class: 'main' }),
    ),
  );
  const dialog = openDialog(content, 'details');
}
