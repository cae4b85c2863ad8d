/** Reads query parameters and cookies as byte strings. A name can occur several times. */

/** Matches the escapes of letters, digits and the other characters that mean the same unescaped (RFC 3986 §2.3). */
export const NEEDLESS_ESCAPES = /%(?:2[de]|3\d|[46][1-9a-f]|[57][0-9a]|5f|7e)/gi;

/** Decodes names and values as HTML forms encode them. A parameter without `=` has the value ''. */
export function queryValues(query: string, name: string): string[] {
  const values: string[] = [];
  if (query === '') return values;
  for (const pair of query.split('&')) {
    const [spelling, value] = splitPair(pair);
    if (decodeForm(spelling) === name) values.push(decodeForm(value));
  }
  return values;
}

export function cookieValues(header: string | undefined, name: string): string[] {
  const values: string[] = [];
  for (const pair of header?.split(';') ?? []) {
    const equals = pair.indexOf('=');
    if (equals >= 0 && pair.slice(0, equals).trim() === name) values.push(unquoted(pair.slice(equals + 1).trim()));
  }
  return values;
}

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
