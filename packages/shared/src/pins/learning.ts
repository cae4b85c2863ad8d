/** The types of affinity that learn a session's key from the response of the backend that issues it. */

/** Visible ASCII, as MCP requires of session IDs, and needs no escaping in a URL. */
const TAG_SEPARATOR = '~';
/** A backend ID, an expiry of 0 and a signature. */
const TAG = /^[a-z0-9-]+\.0\.[\w-]{22}$/;

/** The keys of such sessions may be credentials, so the API never shows them. */
export const learnsSessions = (affinity: { readonly type: string } | null | undefined): boolean =>
  affinity?.type === 'cookie-learn' || affinity?.type === 'header-learn';

/** Returns what a client of `header-learn` gets instead of the key that the backend has issued. */
export const joinSessionTag = (key: string, tag: string): string => key + TAG_SEPARATOR + tag;

/** The inverse of {@link joinSessionTag}. It checks only the form of the tag, which is '' if the value has none. */
export function splitSessionTag(value: string): { readonly key: string; readonly tag: string } {
  const at = value.lastIndexOf(TAG_SEPARATOR);
  const tag = value.slice(at + 1);
  return at > 0 && TAG.test(tag) ? { key: value.slice(0, at), tag } : { key: value, tag: '' };
}
