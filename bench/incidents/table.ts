/** Formats the measurements of one preset as Markdown. */
import { median, spread } from '../harness/testbed.ts';
import { incidentOf } from './catalog.ts';
import { CLASSES } from './mixed-site.ts';
import type { Score } from './scores.ts';
import type { Measurement } from './stage.ts';

const RECOVERY_TARGET_SECONDS = 2;
/** For a pool with more backends than this, the table shows only the minimum and maximum share. */
const SHARES_MAX = 8;

function sharesOf({ sharesPercent }: Score): string {
  if (sharesPercent.length <= SHARES_MAX) return sharesPercent.map((share) => share.toFixed(1)).join(' / ');
  return `${Math.min(...sharesPercent).toFixed(1)}–${Math.max(...sharesPercent).toFixed(1)}`;
}

function recoveryOf({ recoverySeconds }: Score, afterSeconds: number): string {
  return recoverySeconds?.toFixed(1) ?? `> ${afterSeconds}`;
}

function lossOf(scores: readonly Score[]): string {
  const losses = scores.map(({ lostPercent }) => lostPercent);
  return losses.length > 1 ? spread(losses, 1) : median(losses).toFixed(1);
}

function classesOf(scores: readonly Score[]): string {
  const loss = (name: string): number =>
    median(scores.map(({ lostPercentByClass }) => lostPercentByClass[name] ?? NaN));
  return Object.keys(CLASSES)
    .map((name) => loss(name).toFixed(1))
    .join(' / ');
}

const linksOf = (scores: readonly Score[]): string =>
  String(scores.reduce((sum, { repeatedLinks }) => sum + repeatedLinks, 0));

const markdown = (rows: readonly (readonly string[])[]): string =>
  rows.map((row) => `| ${row.join(' | ')} |`).join('\n');

/** Several seeds of an incident share a row. */
export function tableOf(
  measurements: readonly Measurement[],
  contestants: readonly string[],
  hasTargets: boolean,
): string {
  const isMixed = measurements.some(({ variant }) => variant.site === 'mixed');
  const heading = (label: string, ...more: readonly string[]): string[][] => {
    const columns = [...contestants, ...more];
    return [
      [label, ...columns],
      ['---', ...columns.map(() => '--:')],
    ];
  };
  const losses = heading('lost requests, %', 'target');
  const classes = heading(`lost, %: ${Object.keys(CLASSES).join(' / ')}`);
  const links = heading('one-time links that ran twice');
  for (const [incident, runs] of Map.groupBy(measurements, (measurement) => measurement.incident)) {
    const mark = runs.every(({ isValid }) => isValid) ? '' : ' (**invalid**)';
    const row = (label: string, format: (scores: readonly Score[]) => string): string[] => [
      `\`${incident}\`${label && ': '}${label}${mark}`,
      ...contestants
        .map((name) => runs.flatMap(({ scores }) => scores[name] ?? []))
        .map((own) => (own.length === 0 ? '' : format(own))),
    ];
    const { title, target, begin } = incidentOf(incident);
    // Every balancer loses the sessions of a bad backend, so only a comparison makes sense there.
    losses.push([...row(title, lossOf), isMixed && begin !== undefined ? 'HAProxy, tuned' : String(target ?? '')]);
    if (incident === 'calm')
      losses.push([...row('share of each backend, %', (own) => own.map(sharesOf).join('; ')), '']);
    if (incident === 'surge') {
      const afterSeconds = runs[0]?.variant.afterSeconds ?? 0;
      const recoveries = (own: readonly Score[]): string =>
        own.map((score) => recoveryOf(score, afterSeconds)).join('; ');
      losses.push([...row('seconds until service is normal', recoveries), String(RECOVERY_TARGET_SECONDS)]);
    }
    classes.push(row('', classesOf));
    links.push(row('', linksOf));
  }
  const main = hasTargets ? losses : losses.map((row) => row.slice(0, -1));
  return (isMixed ? [main, classes, links] : [main]).map(markdown).join('\n\n');
}
