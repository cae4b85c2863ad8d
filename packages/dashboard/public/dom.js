// @ts-check
/** DOM helpers. Strings are always inserted as text, never as HTML, because they may come from users. */

/**
 * The attributes of an element of type `T`. A function such as `onclick` becomes an event listener.
 * @template [T=HTMLElement]
 * @typedef {{ [K in keyof HTMLElementEventMap as `on${K}`]?: Listener<HTMLElementEventMap[K], T> }
 *   & Record<string, string | boolean | ((event: never) => void) | undefined>} Attributes
 */
/**
 * @template E, T
 * @typedef {(event: E & { currentTarget: T }) => void} Listener
 */
/** @typedef {Node | string | null | undefined | false} Child */

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes<HTMLElementTagNameMap[K]>} [attributes]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function element(tag, attributes = {}, ...children) {
  const created = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') created.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    else if (value === true) created.setAttribute(name, '');
    else if (typeof value === 'string') created.setAttribute(name, value);
  }
  for (const child of children) if (child !== null && child !== undefined && child !== false) created.append(child);
  return created;
}

/** @param {string} text @param {() => void} onclick @param {Attributes} [more] */
export const button = (text, onclick, more = {}) => element('button', { type: 'button', onclick, ...more }, text);

/** @param {string} id @returns {HTMLElement} */
export function byId(id) {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`no element ${id}`);
  return found;
}

const FOCUSABLE = 'a[href], button, input, select, textarea, summary';
/**
 * The key and serialized data that each child was rendered from.
 * @type {WeakMap<Element, { key: string, signature: string }>}
 */
const origins = new WeakMap();

/** Returns true if the element contains a focused input with an unsubmitted edit. @param {Element} child */
const isTyping = (child) => {
  const active = document.activeElement;
  return active instanceof HTMLInputElement && child.contains(active) && active.value !== active.defaultValue;
};

/**
 * `key` must be unique. `live` maps class names to frequently changing texts, which are updated in place. Replacing
 * the whole row could remove a button that the user is about to click.
 * @typedef {{ key: string, data: unknown, make: () => Element, live?: Record<string, string> }} Item
 */

/**
 * Reconciles the children of `parent` with `items`. Only children whose data changed are rebuilt, which preserves
 * focus, selection and scroll position and keeps large tables cheap.
 * @param {Element} parent
 * @param {readonly Item[]} items
 */
export function show(parent, items) {
  const wanted = new Set(items.map(({ key }) => key));
  /** @type {Map<string, Element>} */
  const old = new Map();
  for (const child of [...parent.children]) {
    const key = origins.get(child)?.key;
    if (key === undefined || !wanted.has(key)) child.remove();
    else old.set(key, child);
  }
  let before = parent.firstElementChild;
  for (const { key, data, make, live = {} } of items) {
    const signature = JSON.stringify(data) ?? '';
    let child = old.get(key);
    if (child === undefined || (origins.get(child)?.signature !== signature && !isTyping(child))) {
      const created = make();
      origins.set(created, { key, signature });
      if (child !== undefined) {
        if (child === before) before = created;
        replace(child, created);
      }
      child = created;
    }
    for (const [name, text] of Object.entries(live)) setText(child.getElementsByClassName(name)[0], text);
    // Detach a child that moves down and reinsert it later. Otherwise every child that it passes would be moved.
    if (before?.nextElementSibling === child && !before.contains(document.activeElement)) {
      before.remove();
      before = child;
    }
    if (child === before) before = child.nextElementSibling;
    else parent.insertBefore(child, before);
  }
}

/** Sets the text only if it changed, to avoid a reflow. @param {Element | undefined} target @param {string} text */
export function setText(target, text) {
  if (target !== undefined && target.textContent !== text) target.textContent = text;
}

/** @param {Element} known @param {Element} created */
function replace(known, created) {
  const target = [...known.querySelectorAll(FOCUSABLE)].findIndex((candidate) => candidate === document.activeElement);
  known.replaceWith(created);
  const next = target < 0 ? undefined : created.querySelectorAll(FOCUSABLE)[target];
  if (next instanceof HTMLElement) next.focus({ preventScroll: true });
}

/** Like `show`, for a single child. @param {Element} parent @param {unknown} data @param {() => Element} make */
export const showOne = (parent, data, make) => show(parent, [{ key: 'one', data, make }]);

/**
 * Creates a table cell. On narrow screens, cells are stacked and each shows its title.
 * @param {string} title @param {Attributes} attributes @param {Child[]} children
 */
export function cell(title, attributes, ...children) {
  return element('td', { 'data-title': title, ...attributes }, element('span', {}, ...children));
}

/**
 * @param {string} caption for screen readers
 * @param {readonly string[]} titles
 * @returns {{ table: HTMLTableElement, body: HTMLTableSectionElement }}
 */
export function table(caption, titles) {
  const body = element('tbody');
  const heads = titles.map((title) => element('th', { scope: 'col' }, title));
  const head = element('thead', {}, element('tr', {}, ...heads));
  return { table: element('table', {}, element('caption', { class: 'unseen' }, caption), head, body), body };
}
