/**
 * Decodes a request body. The encoding comes from the byte order mark or the charset in Content-Type, and defaults to
 * UTF-8. Invalid byte sequences are rejected with their line number, because they would be stored garbled.
 */
import { isUtf8 } from 'node:buffer';
import { FlotillaError } from '@flotilla/shared';
import { decodeText } from '@flotilla/shared/runtime';

const CHARSET = /;\s*charset\s*=\s*"?([^\s";]+)/i;
const HINT = 'send UTF-8, or name the charset in Content-Type';

export function bodyText(body: Buffer, contentType = ''): string | FlotillaError {
  const charset = CHARSET.exec(contentType)?.[1]?.toLowerCase() ?? 'utf-8';
  // Fast path. The NUL check catches UTF-16 without a byte order mark, which can also be valid UTF-8.
  if (charset === 'utf-8' && isUtf8(body) && !body.includes(0)) return body.toString();
  const encoding = encodingOf(charset, body);
  if (encoding === null) {
    const message = `the charset ${JSON.stringify(charset)} of Content-Type is not known`;
    return new FlotillaError('UNSUPPORTED_MEDIA_TYPE', message, { hint: 'send UTF-8' });
  }
  const { text, error } = decodeText(body, encoding);
  return error === null ? text : new FlotillaError('BAD_REQUEST', `${error} in the body`, { hint: HINT });
}

function encodingOf(charset: string, body: Buffer): string | null {
  // Documents start with an ASCII character, which reveals the byte order.
  if (charset === 'utf-16') return body[0] === 0 ? 'utf-16be' : 'utf-16le';
  try {
    return new TextDecoder(charset).encoding;
  } catch {
    // Unknown charset.
    return null;
  }
}
