/** Parses human-readable durations: `500ms`, `30s`, `1.5m`, `1h30m`, `2d`. */

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const WITH_UNITS = /^(?:\d{1,15}(?:\.\d{1,6})?(?:ms|[smhd])){1,5}$/;
/** Maps whose keys the user chooses. */
const FREE_FORM = new Set(['tags', 'set', 'header']);

/** Returns null if `text` is not a duration with units. */
export function parseDurationMs(text: string): number | null {
  if (!WITH_UNITS.test(text)) return null;
  const parts = [...text.matchAll(/([\d.]+)([a-z]+)/g)];
  return Math.round(parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNIT_MS[unit] ?? 0), 0));
}

/** Replaces durations with units by numbers, in all fields of a parsed document whose names end in `Ms`. */
export function resolveDurations(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  const fields = value as Record<string, unknown>;
  for (const key in fields) {
    const field = fields[key];
    if (typeof field === 'string' && key.endsWith('Ms')) fields[key] = parseDurationMs(field) ?? field;
    else if (!FREE_FORM.has(key)) resolveDurations(field);
  }
}
