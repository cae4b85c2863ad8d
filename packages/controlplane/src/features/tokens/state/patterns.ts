/** Matches names against the patterns of a scope. The state machine uses this, so a change of its results needs a feature level. */

/** A pattern has at most one `*`. `name` may be a pattern too, and then matches only if all of its names do. */
export function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) => {
    const [start = '', end] = pattern.split('*');
    if (end === undefined) return pattern === name;
    return name.length >= start.length + end.length && name.startsWith(start) && name.endsWith(end);
  });
}
