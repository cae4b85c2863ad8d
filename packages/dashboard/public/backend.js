// @ts-check
/** Actions and the details dialog for one backend. */
import { confirmDialog, fail, open as openDialog, perform } from './actions.js';
import { LOCAL, request } from './api.js';
import { button, cell, element, show, table } from './dom.js';
import { eventText } from './events.js';
import { isDown, isInService } from './summary.js';
import { badge, clock, count, duration, abbreviated, timeTag } from './format.js';

/** @import { BackendHealth } from '@flotilla/shared/api' */
/** @import { Backend } from './backends.js' */
/** @import { Data } from './feed.js' */

const EVENTS_SHOWN_COUNT = 8;

/** @param {string} pool @param {string} name @param {Partial<Backend['config']>} body */
const patch = (pool, name, body) => request('PATCH /v1/pools/:pool/backends/:name', { params: { pool, name }, body });

/**
 * Describes what happens to the pool's new requests without this backend. `isLast` is true if no other backend is both
 * up and in service.
 * @param {Backend} backend @param {Data} data @returns {{ isLast: boolean, text: string }}
 */
function impactOfRemoval({ pool, config }, { pools, discoveries, health }) {
  const down = new Set(health.items.filter((item) => item.pool === pool && isDown(item)).map((item) => item.backend));
  const settings = pools?.items.find((item) => item.name === pool);
  const discovered = discoveries?.items.find((item) => item.pool === pool)?.backends ?? [];
  const others = [...(settings?.backends ?? []), ...discovered].filter(
    (item) => item.id !== config.id && isInService(item),
  );
  const up = others.map(({ id }) => id).filter((id) => !down.has(id));
  if (up.length > 0) {
    const text = `${count(up.length, 'backend')} ${up.length === 1 ? 'remains' : 'remain'}: ${abbreviated(up)}.`;
    return { isLast: false, text };
  }
  const result =
    settings?.failOpen === true && others.length > 0
      ? 'will be sent to backends that are down, because failOpen is set'
      : 'will fail with 503';
  return { isLast: true, text: `No other backend in pool ${pool} is available. New requests ${result}.` };
}

/**
 * Resolves to whether the backend now has the given weight.
 * @param {Backend} backend @param {number} weight @param {Data} data
 */
export async function setWeight(backend, weight, data) {
  const { pool, config } = backend;
  const { id, weight: previous } = config;
  if (weight === previous) return true;
  const { isLast, text } = impactOfRemoval(backend, data);
  if (weight === 0 && isLast) {
    const paragraphs = [text];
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
    run: () => patch(pool, id, { weight }),
    done: `${pool}/${id}: weight ${previous} → ${weight}.`,
    undo: () => patch(pool, id, { weight: previous }),
    undone: `${pool}/${id} has weight ${previous} again.`,
  });
}

/** @param {Backend} backend @param {Backend['config']['state']} state @param {Data} data */
export async function setState(backend, state, data) {
  const { pool, config } = backend;
  const { id, state: previous } = config;
  if (state !== 'enabled') {
    const { isLast, text } = impactOfRemoval(backend, data);
    // Read the current count, because rows are not rebuilt when it changes.
    const { open = 0 } = data.load?.items.find((item) => item.pool === pool && item.backend === id) ?? {};
    const opened = open ? `${count(open, 'open request')} on this node will finish first. ` : '';
    const what =
      state === 'draining'
        ? 'It will only receive requests from existing sticky sessions.'
        : 'It will receive no requests. Its sticky sessions will move to other backends.';
    const confirmed = await confirmDialog({
      title: state === 'draining' ? `Drain ${id}?` : `Put ${id} into maintenance?`,
      paragraphs: [what, `${opened}${text}`],
      confirm: state === 'draining' ? 'Drain' : 'Start maintenance',
      danger: isLast,
    });
    if (confirmed === null) return;
  }
  await perform({
    run: () => patch(pool, id, { state }),
    done: `${pool}/${id} is ${state}.`,
    undo: () => patch(pool, id, { state: previous }),
    undone: `${pool}/${id} is ${previous} again.`,
  });
}

/** Explains why a backend is held down even if its health checks pass. @param {BackendHealth} health */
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

/** @param {BackendHealth['observers'][number]} observer */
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
  let health;
  try {
    [health] = (await request('GET /v1/health', { query: { ...LOCAL, pool, backend: id } })).items;
  } catch (error) {
    return fail(error);
  }
  const name = `${pool}/${id}`;
  const { table: seen, body } = table(`Health checks of ${id}`, ['Node', 'Result', 'Details', 'Latency', 'Since']);
  show(body, (health?.observers ?? []).map(observerRow));
  const events = app.feed.data.events.items.filter((item) => item.target.includes(name) || item.summary.includes(name));
  const past = events
    .slice(0, EVENTS_SHOWN_COUNT)
    .map((item) => element('li', {}, timeTag(item.timeMs), element('span', { class: 'text' }, eventText(item))));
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
