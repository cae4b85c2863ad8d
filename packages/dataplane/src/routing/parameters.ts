/** Reads query parameters and cookies as byte strings. A name can occur several times. */

/** Matches the escapes of letters, digits and the other characters that mean the same unescaped (RFC 3986 §2.3). */
export const NEEDLESS_ESCAPES = /%(?:2[de]|3\d|[46][1-9a-f]|[57][0-9a]|5f|7e)/gi;

type Lookup = (text: string | undefined, name: string) => readonly string[];

/** Remembers the last parsed text, because each of a host's routes may look up a name in the same request. */
function lookupIn(pairsOf: (text: string) => (readonly [name: string, value: string])[]): Lookup {
  let lastText = '';
  let lastValues = new Map<string, string[]>();
  return (text = '', name) => {
    if (text !== lastText) {
      lastText = text;
      lastValues = new Map();
      for (const [key, value] of text === '' ? [] : pairsOf(text)) {
        const values = lastValues.get(key);
        if (values === undefined) lastValues.set(key, [value]);
        else values.push(value);
      }
    }
    return lastValues.get(name) ?? [];
  };
}

/** Decodes names and values as HTML forms encode them. A parameter without `=` has the value ''. */
export const queryValues = lookupIn((query) =>
  query.split('&').map((pair) => {
    const [name, value] = splitPair(pair);
    return [decodeForm(name), decodeForm(value)];
  }),
);

export const cookieValues = lookupIn((header) =>
  header
    .split(';')
    .filter((pair) => pair.includes('='))
    .map((pair) => {
      const [name, value] = splitPair(pair);
      return [name.trim(), unquoted(value.trim())];
    }),
);

export function splitPair(pair: string): [name: string, value: string] {
  const equals = pair.indexOf('=');
  return equals < 0 ? [pair, ''] : [pair.slice(0, equals), pair.slice(equals + 1)];
}

/** Removes the quotes that a cookie value may have (RFC 6265 §4.1.1). */
export const unquoted = (value: string): string =>
  value.length > 1 && value.startsWith('"') && value.endsWith('"') ? value.slice(1, -1) : value;

export const decodePercent = (text: string): string =>
  text.replace(/%[0-9a-f]{2}/gi, (escape) => String.fromCharCode(Number.parseInt(escape.slice(1), 16)));

export const decodeForm = (text: string): string => decodePercent(text.replaceAll('+', ' '));
