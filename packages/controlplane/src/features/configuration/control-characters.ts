/**
 * Finds control characters. A line break in a redirect or host is a mistake or an injection attempt.
 *
 * Older versions may have stored them, so code that writes protocol messages must still sanitize values.
 */
import type { RejectedValue } from './rejected-value.ts';

/**
 * The fields that may contain line breaks, by the field or list that holds their object. A name alone is not enough,
 * because a header can be called `expect` or `body`.
 */
const MULTILINE_FIELDS = new Map([
  ['', ['certPem']],
  ['certificates', ['certPem']],
  ['respond', ['body']],
  ['filters', ['body']],
  ['steps', ['send', 'expect']],
]);

/** Matches an ASCII control character other than a tab. */
const CONTROL = /[^\t -~\x80-\uffff]/;

/** The caller has already limited depth and size. */
export function* controlCharacters(value: unknown, path = '', holder = ''): Generator<RejectedValue> {
  if (typeof value === 'string') {
    if (CONTROL.test(value))
      yield { path, message: `must not contain control characters, but contains ${nameOf(value)}`, text: value };
  } else if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) yield* controlCharacters(item, `${path}[${at}]`, holder);
  } else if (typeof value === 'object' && value !== null) {
    for (const [key, item] of Object.entries(value))
      if (!isFreeForm(value, holder, key)) yield* controlCharacters(item, fieldPath(path, key), key);
  }
}

function isFreeForm(owner: { readonly type?: unknown }, holder: string, key: string): boolean {
  if (holder === 'filters' && owner.type === 'plugin' && key === 'config') return true;
  return MULTILINE_FIELDS.get(holder)?.includes(key) === true;
}

/** Formats a field path in the same way as other validation errors. */
function fieldPath(path: string, key: string): string {
  if (!/^\w+$/.test(key)) return `${path}[${JSON.stringify(key)}]`;
  return path === '' ? key : `${path}.${key}`;
}

function nameOf(text: string): string {
  const code = text.charCodeAt(text.search(CONTROL));
  if (code === 0x0a || code === 0x0d) return 'a line break';
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}
