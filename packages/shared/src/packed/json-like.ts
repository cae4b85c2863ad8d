/** Checks whether a value round-trips through msgpackr unchanged, exactly as it would through JSON. */

const BYTE_ORDER_MARK = 0xfeff;

/** Accepts only null, booleans, finite numbers, strings, arrays and plain objects, nested at most `levels` deep. */
export function isJsonLike(value: unknown, levels: number): boolean {
  switch (typeof value) {
    case 'string':
      return isLossless(value);
    case 'number':
      return Number.isFinite(value);
    case 'boolean':
      return true;
    case 'object':
      if (value === null) return true;
      if (levels === 0) return false;
      return Array.isArray(value) ? isList(value, levels - 1) : isPlain(value, levels - 1);
    default:
      return false;
  }
}

function isList(items: readonly unknown[], levels: number): boolean {
  for (let at = 0; at < items.length; at++) if (!isJsonLike(items[at], levels)) return false;
  return true;
}

function isPlain(value: object, levels: number): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return false;
  for (const key in value) {
    // msgpackr renames `__proto__` when decoding, because assigning to it would change the prototype.
    if (key === '__proto__' || !isLossless(key)) return false;
    if (!isJsonLike((value as Readonly<Record<string, unknown>>)[key], levels)) return false;
  }
  return true;
}

/** UTF-8 cannot encode lone surrogates, and msgpackr drops a leading byte order mark when it decodes long strings. */
function isLossless(text: string): boolean {
  return text.isWellFormed() && text.charCodeAt(0) !== BYTE_ORDER_MARK;
}
