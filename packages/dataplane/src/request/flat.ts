/**
 * Joins strings into one block of memory. `+` builds a tree instead, which each request that includes the result would
 * have to traverse again.
 */
export const flat = (...parts: readonly string[]): string => parts.join('');
