/** Formats points in time for people. */

/** Returns the time in the zone of this machine, in a form that `--since` accepts: `2026-01-31T10:00:00+01:00`. */
export function localTime(time: string | number): string {
  const date = new Date(time);
  const offsetMs = -date.getTimezoneOffset() * 60_000;
  const clock = new Date(date.getTime() + offsetMs).toISOString().slice(0, 19);
  if (offsetMs === 0) return `${clock}Z`;
  return `${clock}${offsetMs > 0 ? '+' : '-'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
}
