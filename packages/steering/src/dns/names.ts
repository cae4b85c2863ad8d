/**
 * DNS names in wire format: length-prefixed labels, ending with a zero byte. They are held as Latin-1 strings,
 * to serve as keys.
 */

export const ROOT = '\0';
export const NAME_MAX_BYTES = 255;

/** `www.example` → `\x03www\x07example\0`, in lower case. Labels are those of host names, and `*`. */
export function wireName(name: string): string {
  const labels = name.toLowerCase().split('.').filter(Boolean);
  return `${labels.map(wireLabel).join('')}${ROOT}`;
}

export function wireLabel(label: string): string {
  return String.fromCharCode(label.length) + label;
}

/** `jane.doe@example.org` → `\x08jane.doe\x07example\x03org\0`: the first label may have dots (RFC 1035 section 8). */
export function wireMailbox(contact: string): string {
  const at = contact.indexOf('@');
  return wireLabel(Buffer.from(contact.slice(0, at)).toString('latin1')) + wireName(contact.slice(at + 1));
}

/** Returns the name without its first label, or null for the root. */
export function parentOf(name: string): string | null {
  return name === ROOT ? null : name.slice(name.charCodeAt(0) + 1);
}
