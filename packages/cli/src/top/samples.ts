/** Parses the subset of the Prometheus text format that our own /metrics endpoint uses. */
export interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export function parseSamples(text: string): Sample[] {
  return text.split('\n').flatMap((line) => {
    // Histogram buckets make up most of the text, and `top` does not use them.
    if (line.includes('_bucket{')) return [];
    const match = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})?\s+(\S+)/.exec(line);
    if (match === null) return [];
    const labels: Record<string, string> = {};
    for (const [, key = '', value = ''] of (match[2] ?? '').matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)) labels[key] = value;
    return [{ name: match[1] ?? '', labels, value: Number(match[3]) }];
  });
}

/** Sums the samples of a metric that pass the filter, grouped by `pool/backend`. */
export function sumOf(
  samples: readonly Sample[],
  name: string,
  counts: (labels: Sample['labels']) => boolean,
): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { name: own, labels, value } of samples) {
    if (own !== name || !counts(labels)) continue;
    const key = `${labels.pool}/${labels.backend}`;
    sums.set(key, (sums.get(key) ?? 0) + value);
  }
  return sums;
}
