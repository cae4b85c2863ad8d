/** Reads the headers of a probe from its secret. No error quotes any of it. */

const LINE = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([\t\P{Cc}]*)$/u;
/** These select the site, frame the request, or describe the client. */
const RESERVED =
  /^(host|connection|keep-alive|upgrade|te|trailer|transfer-encoding|content-length|expect|accept-encoding|forwarded|x-forwarded-.*|x-real-ip)$/;
const HEADERS_MAX_CHARS = 16_384;

/** Returns the headers, or what is wrong with the secret. */
export function parseHeaders(secret: string): Record<string, string> | string {
  if (secret.length > HEADERS_MAX_CHARS) return `is longer than ${HEADERS_MAX_CHARS} characters`;
  const headers = new Map<string, string>();
  for (const [at, line] of secret.split(/\r?\n/).entries()) {
    if (line.trim() === '') continue;
    const [, given, value = ''] = LINE.exec(line) ?? [];
    if (given === undefined) return `must have one "Name: value" per line, but line ${at + 1} is something else`;
    const name = given.toLowerCase();
    if (RESERVED.test(name.replaceAll('_', '-')))
      return `has a header in line ${at + 1} that a probe cannot set, such as Host or X-Forwarded-For`;
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}${name === 'cookie' ? ';' : ','} ${value}`);
  }
  return Object.fromEntries(headers);
}
