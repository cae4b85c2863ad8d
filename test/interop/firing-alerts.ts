/**
 * Evaluates the example alert rules with promtool on the metrics of running nodes. The rules wait for up to an hour, so
 * the time between two scrapes counts as one minute, which is then repeated.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';
import { run, Scratch } from './tools.ts';

const FILE = join(REPOSITORY, 'examples/production/alerts.yaml');
const RULES = readFileSync(FILE, 'utf8');
const MINUTES_COUNT = 62;
/**
 * All minutes are alike, so three evaluations suffice. The first has no rates yet, so the interval must cover the
 * longest `for` of a rule with a rate, which is 30 minutes.
 */
const INTERVAL = `${MINUTES_COUNT / 2}m`;
const POLL = { timeout: 60_000, interval: 500 };
/** Its metric follows the failures by several real seconds, so it is compared only where a test waits for it. */
const REAL_TIME_ALERT = 'ClientsFailing';
/** The labels that name the subject of an alert. */
const SUBJECTS = ['instance', 'listener', 'route', 'pool', 'backend', 'name', 'site', 'cause'];

/** The names of all rules, without their common prefix. */
export const ALERT_NAMES = Array.from(RULES.matchAll(/- alert: Flotilla(\w+)/g), ([, name]) => name!);

export type Targets = readonly (readonly [
  instance: string,
  scrape: () => Promise<{ readonly status: number; readonly body: unknown }>,
])[];
type Samples = ReadonlyMap<string, number>;

/** Waits until exactly these alerts fire, such as `PoolDown api`. `minute` produces the events of one minute. */
export async function expectFiring(
  targets: Targets,
  alerts: readonly string[],
  minute?: () => Promise<unknown>,
): Promise<void> {
  const firing = async (): Promise<string[]> => {
    const before = await scrapeAll(targets);
    await minute?.();
    const found = await evaluate(before, minute === undefined ? before : await scrapeAll(targets));
    return found.filter((alert) => alert !== REAL_TIME_ALERT || alerts.includes(alert));
  };
  await expect.poll(firing, POLL).toEqual(alerts.toSorted());
}

async function scrapeAll(targets: Targets): Promise<Samples> {
  const samples = new Map<string, number>();
  for (const [instance, scrape] of targets) {
    const response = await scrape().catch(() => null);
    const target = `job="flotilla",instance="${instance}"`;
    samples.set(`up{${target}}`, Number(response?.status === 200));
    for (const [, name, labels = '', value] of String(response?.body).matchAll(/^(flotilla_\w+)(?:\{(.*)\})? (\S+)$/gm))
      if (RULES.includes(name!)) samples.set(`${name}{${target},${labels}}`, Number(value));
  }
  return samples;
}

function growthPerMinute(series: string, before: Samples, after: Samples): number {
  // Nodes are scraped at different times. Repeating the small differences of their logs would add up to a large lag.
  if (series.includes('applied_index{')) return 1_000 * after.get(series.replace('applied_index', 'has_leader'))!;
  return series.includes('_total{') ? Math.max(0, after.get(series)! - (before.get(series) ?? 0)) : 0;
}

async function evaluate(before: Samples, after: Samples): Promise<string[]> {
  const input = Array.from(after, ([series, value]) => {
    // promtool's clock starts at 0.
    const start = series.includes('_timestamp_seconds{') ? Math.round(value - Date.now() / 1_000) : value;
    return { series, values: `${start}+${growthPerMinute(series, before, after)}x${MINUTES_COUNT}` };
  });
  // promtool prints the result of a query only if it differs from the expected one.
  const query = { expr: 'ALERTS{alertstate="firing"}', eval_time: `${MINUTES_COUNT}m`, exp_samples: [] };
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: [query] }];
  const scratch = new Scratch();
  const file = scratch.file('test.json', JSON.stringify({ rule_files: [FILE], evaluation_interval: INTERVAL, tests }));
  const { code, stdout, stderr } = await run('promtool', ['test', 'rules', file]).finally(() => scratch.remove());
  const alerts = Array.from((stdout + stderr).matchAll(/alertname="Flotilla(\w+)"([^}]*)/g), ([, name, labels]) =>
    [name, ...SUBJECTS.flatMap((label) => new RegExp(` ${label}="([^"]*)"`).exec(labels!)?.[1] ?? [])].join(' '),
  );
  if (code !== 0 && alerts.length === 0) throw new Error(`promtool failed: ${stdout}${stderr}`);
  return alerts.sort();
}
