/**
 * The text of a request's body, decoded as files are: by its byte order mark, else by the charset of its Content-Type, else as UTF-8. What
 * is no text in that encoding is refused with its line, as it would be stored garbled.
 */
import { isUtf8 } from 'node:buffer';
import { FlotillaError } from '@flotilla/shared';
import { decodeText } from '@flotilla/shared/runtime';

const CHARSET = /;\s*charset\s*=\s*"?([^\s";]+)/i;
const HINT = 'send UTF-8, or name the charset in Content-Type';

export function bodyText(body: Buffer, contentType = ''): string | FlotillaError {
  const charset = CHARSET.exec(contentType)?.[1]?.toLowerCase() ?? 'utf-8';
  // Nearly always. UTF-16 without a mark is valid UTF-8, with NUL characters.
  if (charset === 'utf-8' && isUtf8(body) && !body.includes(0)) return body.toString();
  const encoding = encodingOf(charset, body);
  if (encoding === null) {
    const message = `the charset ${JSON.stringify(charset)} of Content-Type is not known`;
    return new FlotillaError('UNSUPPORTED_MEDIA_TYPE', message, { hint: 'send UTF-8' });
  }
  const { text, error: fault } = decodeText(body, encoding);
  return fault === null ? text : new FlotillaError('BAD_REQUEST', `${fault} in the body`, { hint: HINT });
}

function encodingOf(charset: string, body: Buffer): string | null {
  // Documents begin with a character of ASCII, which shows the order of their bytes.
  if (charset === 'utf-16') return body[0] === 0 ? 'utf-16be' : 'utf-16le';
  try {
    return new TextDecoder(charset).encoding;
  } catch {
    // A name that nobody knows.
    return null;
  }
}
