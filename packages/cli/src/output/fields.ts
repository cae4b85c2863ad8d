/**
 * Lists the fields of a configuration object for display, omitting those that have their default value in the schema.
 *
 * @entry It loads the schemas, which most commands do not need.
 */
import { isObject } from '@flotilla/shared';
import { ConfigSchema } from '@flotilla/shared/schema';
import { nodeAt, omitDefaults } from '@flotilla/shared/traversal';
import { jsonText } from './render.ts';

/** Matches strings that are unambiguous without quotes. */
const PLAIN = /^[\w./*:@+-]+( [\w./*:@+-]+)*$/;

/** Returns the name or id that identifies a list item, or null if it has neither. */
export function nameOf(item: unknown): string | null {
  if (!isObject(item)) return null;
  const name = item['name'] ?? item['id'];
  return typeof name === 'string' ? name : null;
}

/** Formats a value for display. Strings are quoted only if they could be misread. */
export function valueText(value: unknown): string {
  if (value === undefined || value === null) return 'none';
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`;
  if (isObject(value)) return jsonText(value);
  return typeof value === 'string' && PLAIN.test(value) ? value : jsonText(value);
}

/** Returns one line for each non-default field of `value`. `path` is its diff path, e.g. `pools.api.backends.b1`. */
export function fieldLines(path: string, value: unknown): string[] {
  // The edits of an app list its routes by host, and not by listener.
  const inConfig = path.replace(/^hosts\..*?(\.routes\[.*\]|$)/, (_, route) => `listeners.any${route && '.routes[0]'}`);
  return [...linesOf(omitDefaults(nodeAt(ConfigSchema as object, inConfig), value), '', !path.endsWith(']'))];
}

/** The names of routes are optional and can repeat, and their order matters, so they are identified by position. */
export const isRouteList = (path: string, value: unknown): value is readonly object[] =>
  /(^|\.)routes$/.test(path) && Array.isArray(value) && value.every(isObject);

function* linesOf(value: unknown, path: string, isNameInPath = true): Generator<string> {
  if (Array.isArray(value) && value.some(isObject)) {
    const isPositional: boolean = isRouteList(path, value);
    for (const [at, item] of value.entries()) {
      const name = isPositional ? null : nameOf(item);
      yield* linesOf(item, name === null ? `${path}[${at}]` : `${path}.${name}`, name !== null);
    }
  } else if (isObject(value)) {
    const named = isNameInPath ? nameOf(value) : undefined;
    for (const [key, fieldValue] of Object.entries(value)) {
      if (fieldValue === named && (key === 'name' || key === 'id')) continue;
      yield* linesOf(fieldValue, path === '' ? key : `${path}.${key}`);
    }
  } else yield `${path}: ${valueText(value)}`;
}

export const isNamedList = (value: unknown): value is readonly object[] =>
  Array.isArray(value) && value.every((item) => nameOf(item) !== null);
