/** Evaluates the conditions of `.if` and `.elif` (HAProxy manual, 2.4). */
import type { Variables } from './words.ts';

/** The files are read as this release of HAProxy would read them, unless the user declares another. */
export const ASSUMED_VERSION = '3.2';

const TOKEN = /\s*(\|\||&&|[!()]|\w+\([^()]*\)|[^\s!()&|]+)/y;

/** Compares only the first two numbers of the versions. */
export function isAtLeast(version: string, minimum: string): boolean {
  const [own = '', other = ''] = [version, minimum].map((text) => text.split(/[.-]/, 2).join('.'));
  return own.localeCompare(other, 'en', { numeric: true }) >= 0;
}

function predicate(term: string, variables: Variables, version: string): boolean | null {
  if (/^-?\d+$/.test(term)) return Number(term) !== 0;
  const [, name, list = ''] = /^(\w+)\((.*)\)$/.exec(term) ?? [];
  const [first = '', second = ''] = list.split(',').map((argument) => argument.trim());
  if (name === 'defined') return variables(first) !== undefined;
  if (name === 'streq') return first === second;
  if (name === 'strneq') return first !== second;
  if (name === 'strstr') return first.includes(second);
  if (name === 'version_atleast') return isAtLeast(version, first);
  if (name === 'version_before') return !isAtLeast(version, first);
  return name === 'feature' && first === 'OPENSSL' ? true : null;
}

/** Returns null if the condition is invalid or depends on how HAProxy was built. */
export function evaluate(condition: string, variables: Variables, version: string): boolean | null {
  const tokens: string[] = [];
  TOKEN.lastIndex = 0;
  for (let found = TOKEN.exec(condition); found !== null; found = TOKEN.exec(condition)) tokens.push(found[1] ?? '');
  if (condition.trim() === '') return false;
  let known = true;
  const accept = (token: string): boolean => tokens[0] === token && tokens.shift() !== undefined;
  const term = (): boolean => {
    if (accept('!')) return !term();
    if (accept('(')) {
      const inner = either();
      known &&= accept(')');
      return inner;
    }
    const value = predicate(tokens.shift() ?? '', variables, version);
    known &&= value !== null;
    return value === true;
  };
  const both = (): boolean => {
    let value = term();
    while (accept('&&')) value = term() && value;
    return value;
  };
  const either = (): boolean => {
    let value = both();
    while (accept('||')) value = both() || value;
    return value;
  };
  const result = either();
  return known && tokens.length === 0 ? result : null;
}
