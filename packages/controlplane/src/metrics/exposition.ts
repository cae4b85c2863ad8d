/**
 * Sums the counters of the proxy threads and renders them in the Prometheus text format. prom-client is not used
 * because it cannot import histograms that were counted elsewhere.
 */
import { DURATION_BUCKETS_SECONDS, OUTCOMES, type ProxyStats } from '@flotilla/shared';

export type Labels = Readonly<Record<string, string>>;

export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly lines: readonly string[];
}

export type Sample = readonly [labels: Labels, value: number];

export function family(type: 'counter' | 'gauge', name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type, help, lines: samples.map(([labels, value]) => sample(name, labels, value)) };
}

class Sums {
  readonly #samples = new Map<string, [labels: Labels, value: number]>();

  add(labels: Labels, value: number): void {
    this.#samples.getOrInsert(JSON.stringify(labels), [labels, 0])[1] += value;
  }

  family(name: string, type: 'counter' | 'gauge', help: string): Family {
    return family(type, name, help, [...this.#samples.values()]);
  }
}

/** Formats one sample line of the Prometheus text format. */
export function sample(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escape(text)}"`);
  return pairs.length === 0 ? `${name} ${value}` : `${name}{${pairs.join(',')}} ${value}`;
}

export function render(families: readonly Family[]): string {
  return families
    .map(({ name, help, type, lines }) => [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...lines, ''].join('\n'))
    .join('\n');
}

/** Builds the metric families from the counters of the proxy threads. */
export function trafficFamilies(stats: readonly ProxyStats[]): Family[] {
  const requests = new Sums();
  const failures = new Sums();
  const connections = new Sums();
  const retries = new Sums();
  const errors = new Sums();
  const drops = new Sums();
  const underscoreHeaders = new Sums();
  const bytes = new Sums();
  const filters = new Sums();
  for (const thread of stats) {
    for (const [listener, pool, backend, codeClass, count] of thread.requests)
      requests.add({ listener, pool, backend, code_class: codeClass }, count);
    for (const [listener, pool, backend, outcome, isRetried, count] of thread.failures ?? []) {
      const { fault } = OUTCOMES[outcome];
      failures.add({ listener, pool, backend, outcome, fault, retried: String(isRetried) }, count);
    }
    for (const [listener, open] of thread.connections) connections.add({ listener }, open);
    for (const [listener, reason, count] of thread.drops ?? []) drops.add({ listener, reason }, count);
    for (const [listener, count] of thread.underscoreHeaders ?? []) underscoreHeaders.add({ listener }, count);
    for (const [pool, reason, count] of thread.retries) retries.add({ pool, reason }, count);
    for (const [listener, reason, count] of thread.errors) errors.add({ listener, reason }, count);
    for (const [listener, direction, count] of thread.bytes) bytes.add({ listener, direction }, count);
    for (const [listener, filter, event, count] of thread.filters ?? [])
      filters.add({ listener, filter, event }, count);
  }
  return [
    requests.family('flotilla_requests_total', 'counter', 'Completed requests, by status class.'),
    failures.family(
      'flotilla_failures_total',
      'counter',
      'Failures that clients saw (retried="false"), and failed attempts that were retried, by outcome.',
    ),
    durations(stats),
    connections.family('flotilla_connections', 'gauge', 'Open client connections.'),
    retries.family('flotilla_retries_total', 'counter', 'Retried requests.'),
    errors.family(
      'flotilla_errors_total',
      'counter',
      'Requests and connections that Flotilla rejected or that failed, by reason.',
    ),
    drops.family('flotilla_udp_dropped_total', 'counter', 'Datagrams that UDP listeners dropped, by reason.'),
    underscoreHeaders.family(
      'flotilla_underscore_headers_dropped_total',
      'counter',
      'Request headers that were dropped for their names.',
    ),
    bytes.family('flotilla_traffic_bytes_total', 'counter', 'Bytes from (in) and to (out) clients.'),
    filters.family('flotilla_filter_events_total', 'counter', 'Requests that filters handled, and their outcomes.'),
    ...gauges(stats),
  ];
}

function durations(stats: readonly ProxyStats[]): Family {
  const name = 'flotilla_request_duration_seconds';
  const lines = sumHistograms(stats.flatMap((thread) => thread.durations)).flatMap(([listener, pool, buckets, sum]) =>
    histogramLines(name, { listener, pool }, buckets, sum),
  );
  const help = 'Time from the first byte of the request to the last byte of the response.';
  return { name, type: 'histogram', help, lines };
}

type HistogramRow = readonly [label: string, otherLabel: string, buckets: readonly number[], sumSeconds: number];

/** Adds up the histograms that have the same two labels. */
export function sumHistograms(rows: readonly HistogramRow[]): HistogramRow[] {
  const sums = new Map<string, HistogramRow>();
  for (const [label, otherLabel, buckets, seconds] of rows) {
    const key = `${label}\n${otherLabel}`;
    const [, , known = [], knownSeconds = 0] = sums.get(key) ?? [];
    sums.set(key, [label, otherLabel, buckets.map((count, at) => count + (known[at] ?? 0)), knownSeconds + seconds]);
  }
  return [...sums.values()];
}

/** Formats a histogram of durations. `buckets` has a non-cumulative count for each bound and +Inf. */
export function histogramLines(name: string, labels: Labels, buckets: ArrayLike<number>, sumSeconds: number): string[] {
  let running = 0;
  const lines = [...DURATION_BUCKETS_SECONDS, '+Inf'].map((le, at) =>
    sample(`${name}_bucket`, { ...labels, le: String(le) }, (running += buckets[at] ?? 0)),
  );
  return [...lines, sample(`${name}_sum`, labels, sumSeconds), sample(`${name}_count`, labels, running)];
}

function gauges(stats: readonly ProxyStats[]): Family[] {
  const byName = new Map<string, Sums>();
  for (const [name, labels, value] of stats.flatMap((thread) => thread.gauges)) {
    byName.getOrInsertComputed(name, () => new Sums()).add(labels, value);
  }
  return [...byName].map(([name, sums]) => sums.family(`flotilla_${name}`, 'gauge', 'Reported by the proxy threads.'));
}

function escape(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
