/** Finds invalid regular expressions. */
import { regexError } from '@flotilla/shared/runtime';
import type { RejectedValue } from './rejected-value.ts';

/** Fields whose `…Regex` properties are regular expressions. */
const CONDITIONS = new Set(['match', 'when', 'not', 'health', 'steps']);
const CONTAINERS = new Set(['listeners', 'routes', 'filters', 'pools']);

/** Accepts an unvalidated document, listener, route or pool. */
export function* invalidExpressions(document: unknown): Generator<RejectedValue> {
  const valid = new Set<string>();
  for (const [path, text] of expressionsIn(document, '', false)) {
    const message = valid.has(text) ? null : regexError(text);
    if (message === null) valid.add(text);
    else yield { path, message, text };
  }
}

function* expressionsIn(value: unknown, path: string, isCondition: boolean): Generator<[string, string]> {
  if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) yield* expressionsIn(item, `${path}[${at}]`, isCondition);
    return;
  }
  for (const [key, item] of entriesOf(value)) {
    const at = path === '' ? key : `${path}.${key}`;
    if (CONDITIONS.has(key) || CONTAINERS.has(key)) yield* expressionsIn(item, at, CONDITIONS.has(key));
    if (key === 'subjectRegex' && typeof item === 'string') yield [at, item];
    if (!isCondition || !key.endsWith('Regex')) continue;
    if (typeof item === 'string') yield [at, item];
    for (const [name, pattern] of entriesOf(item))
      if (typeof pattern === 'string') yield [`${at}[${JSON.stringify(name)}]`, pattern];
  }
}

const entriesOf = (value: unknown): [string, unknown][] =>
  typeof value === 'object' && value !== null ? Object.entries(value) : [];
