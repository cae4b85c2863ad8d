// @ts-check
/** The application shell: routing, the cluster status banner, sign-in and the theme switch. */
import { whenChanged } from './actions.js';
import { errorText, hasToken, rememberToken } from './api.js';
import { backendsPage } from './backends.js';
import { configPage } from './config.js';
import { byId, element, show, showOne } from './dom.js';
import { eventsPage } from './events-page.js';
import { explainPage } from './explain.js';
import { Feed } from './feed.js';
import { nodesPage } from './nodes.js';
import { overviewPage } from './overview.js';
import { sessionsPage } from './sessions.js';
import { isDown, summary } from './summary.js';

/** @import { ClusterEvent } from '@flotilla/shared/api' */
/** @import { Data } from './feed.js' */

const THEME_KEY = 'flotilla-theme';
const THEMES = ['auto', 'light', 'dark'];

/** @typedef {{ root: HTMLElement, update: (data: Data) => void, close?: () => void }} Page */
/** @typedef {{ name: string, query: URLSearchParams, chosen: { node?: string, backend?: string } }} Route */
/** @typedef {{ feed: Feed, route: Route, goBack: (event: ClusterEvent) => void }} App */

/** @type {Record<string, { title: string, make: (app: App) => Page, badge?: (data: Data) => number }>} */
const PAGES = {
  '': { title: 'Overview', make: overviewPage },
  backends: {
    title: 'Backends',
    make: backendsPage,
    badge: ({ health }) => health.items.filter(isDown).length,
  },
  nodes: {
    title: 'Nodes',
    make: nodesPage,
    badge: ({ members }) => members.items.filter((member) => !member.alive).length,
  },
  config: { title: 'Configuration', make: configPage },
  sessions: { title: 'Sessions', make: sessionsPage },
  explain: { title: 'Explain', make: explainPage },
  events: { title: 'Events', make: eventsPage },
};

const feed = new Feed(draw);
/** @type {App} */
const app = {
  feed,
  route: routeOf(location.hash),
  goBack: ({ previousRevision }) => {
    location.hash = `#/config?back=${previousRevision}`;
  },
};
/** @type {Page | null} */
let page = null;

/** Parses a hash such as `#/backends?show=down`. @param {string} hash @returns {Route} */
function routeOf(hash) {
  const [path = '', search = ''] = hash.replace(/^#\/?/, '').split('?');
  const query = new URLSearchParams(search);
  const chosen = Object.fromEntries([...query].filter(([name]) => name === 'node' || name === 'backend'));
  return { name: Object.hasOwn(PAGES, path) ? path : '', query, chosen };
}

function openPage() {
  page?.close?.();
  page = null;
  app.route = routeOf(location.hash);
  feed.page = app.route.name;
  if (feed.isComplete) {
    drawPages();
    drawPage();
  }
  feed.refresh();
}

function drawPage() {
  const { name } = app.route;
  if (page === null) {
    page = /** @type {NonNullable<typeof PAGES[string]>} */ (PAGES[name]).make(app);
    byId('page').replaceChildren(page.root);
    // On a phone, the current tab may be scrolled out of view.
    byId('pages').querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' });
  }
  page.update(feed.data);
}

function drawPages() {
  const items = Object.entries(PAGES).map(([name, { title, badge }]) => {
    const count = feed.isComplete && badge !== undefined ? badge(feed.data) : 0;
    const isOpen = name === app.route.name;
    return {
      key: name,
      data: [count, isOpen],
      make: () =>
        element(
          'a',
          { href: `#/${name}`, 'aria-current': isOpen ? 'page' : undefined },
          title,
          count > 0 && element('span', { class: 'count', title: `${count} down` }, String(count)),
        ),
    };
  });
  show(byId('pages'), items);
}

/** @param {import('./summary.js').Summary} state */
function drawState({ tone, title, details }) {
  const banner = byId('state');
  banner.className = `${tone}-state`;
  showOne(banner, [title, details], () =>
    element('div', {}, element('strong', {}, title), ...details.map((detail) => element('p', {}, detail))),
  );
  document.title = tone === 'good' ? 'Flotilla' : `${title} · Flotilla`;
}

/** Replaces the status banner while the node is unreachable, so that stale data does not look healthy. */
function drawUnreachable() {
  const at = feed.respondedAt;
  const age = at === null ? 'There is no data yet.' : `The data below is from ${at.toLocaleTimeString('en-GB')}.`;
  drawState({
    tone: 'bad',
    title: 'This node is not responding',
    details: [`${age} Retrying every second. You can also open the dashboard of another node.`],
  });
}

/** @param {import('./api.js').ApiError | null} error */
function draw(error) {
  const isRefused = error?.status === 401 || error?.status === 429;
  document.body.classList.toggle('silent', error !== null && error.status === 0);
  byId('login').hidden = !isRefused;
  byId('page').hidden = isRefused;
  byId('pages').hidden = isRefused;
  byId('leave').hidden = isRefused || !hasToken();
  byId('state').hidden = isRefused;
  if (isRefused) return drawLogin(/** @type {import('./api.js').ApiError} */ (error));
  drawPages();
  if (error?.status === 0) return drawUnreachable();
  if (!feed.isComplete) {
    const why = error === null ? [] : [errorText(error)];
    return drawState({ tone: 'warn', title: 'This node is starting', details: why });
  }
  const { status, members, health, pools } = feed.data;
  byId('cluster').textContent = status.clusterName ?? '';
  const state = summary(status, members.items, health.items, pools?.items ?? []);
  if (error !== null) state.details.push(`Some of the data below is stale: ${errorText(error)}`);
  drawState(state);
  drawPage();
}

/** Shows the sign-in form, with an error only if a token was rejected. @param {import('./api.js').ApiError} error */
function drawLogin(error) {
  const refused = byId('refused');
  refused.hidden = !hasToken();
  // The API's hint is written for API clients, so use our own text.
  const isWrong = error.status === 401;
  refused.textContent = isWrong ? 'Invalid token. Check that you copied all of it.' : errorText(error);
  document.title = 'Sign in · Flotilla';
  feed.clear();
  byId('token').focus();
}

/** @param {string} theme */
function applyTheme(theme) {
  document.documentElement.dataset.theme = theme;
  byId('theme').textContent = `Theme: ${theme}`;
  window.dispatchEvent(new Event('themechange'));
}

byId('login').addEventListener('submit', (event) => {
  event.preventDefault();
  const field = /** @type {HTMLInputElement} */ (byId('token'));
  rememberToken(field.value.trim());
  field.value = '';
  feed.refresh();
});
byId('leave').addEventListener('click', () => {
  rememberToken('');
  location.reload();
});
byId('theme').addEventListener('click', () => {
  const theme = THEMES[(THEMES.indexOf(localStorage.getItem(THEME_KEY) ?? 'auto') + 1) % THEMES.length] ?? 'auto';
  localStorage.setItem(THEME_KEY, theme);
  applyTheme(theme);
});
document.addEventListener('keydown', (event) => {
  const filter = document.querySelector('input[type="search"]');
  if (event.key !== '/' || !(filter instanceof HTMLElement) || document.activeElement?.matches('input, textarea'))
    return;
  event.preventDefault();
  filter.focus();
});
// The URL hash is used for routing, so the skip link has to move the focus by script.
document.querySelector('.skip')?.addEventListener('click', (event) => {
  event.preventDefault();
  byId('page').focus();
});
window.addEventListener('hashchange', openPage);
whenChanged(() => feed.refresh());
applyTheme(localStorage.getItem(THEME_KEY) ?? 'auto');
openPage();
