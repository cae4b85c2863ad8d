/** The current page and its parameters. They are in the URL hash, so that every view can be bookmarked and shared. */
import { computed, signal } from '@preact/signals';

type Parameters = Readonly<Record<string, string | number | undefined>>;

const hash = signal(location.hash);
window.addEventListener('hashchange', () => {
  hash.value = location.hash;
});

const parts = computed(() => /^#?\/?([^?]*)\??(.*)$/s.exec(hash.value) ?? []);
const query = computed(() => new URLSearchParams(parts.value[2]));

/** The name of the current page, such as `backends`. It is empty for the overview. */
export const pageName = computed(() => parts.value[1] ?? '');

/** Returns a link to a page. Empty parameters are omitted. */
export function href(page: string, parameters: Parameters = {}): string {
  const pairs = Object.entries(parameters).flatMap(([name, value = '']) => (value === '' ? [] : [[name, `${value}`]]));
  return pairs.length === 0 ? `#/${page}` : `#/${page}?${new URLSearchParams(pairs)}`;
}

/** Returns a parameter of the current page, or ''. A component that calls this is rendered again when it changes. */
export const parameter = (name: string): string => query.value.get(name) ?? '';

/** Changes parameters of the current page without adding to the browser's history. '' removes a parameter. */
export function setParameters(changes: Parameters): void {
  hash.value = href(pageName.peek(), { ...Object.fromEntries(query.peek()), ...changes });
  history.replaceState(null, '', hash.peek());
}
