/** Formats the measurements of one variant as Markdown. */
import { incidentOf } from './catalog.ts';
import type { Score } from './scores.ts';
import type { Measurement } from './stage.ts';

const RECOVERY_TARGET_SECONDS = 2;
/** For a pool with more backends than this, the table shows only the minimum and maximum share. */
const SHARES_MAX = 8;

function sharesOf({ sharesPercent }: Score): string {
  if (sharesPercent.length <= SHARES_MAX) return sharesPercent.map((share) => share.toFixed(1)).join(' / ');
  return `${Math.min(...sharesPercent).toFixed(1)}–${Math.max(...sharesPercent).toFixed(1)}`;
}

export function tableOf(
  measurements: readonly Measurement[],
  contestants: readonly string[],
  hasTargets: boolean,
): string {
  const rows = [
    ['lost requests, %', ...contestants, 'target'],
    ['---', ...contestants.map(() => '--:'), '--:'],
  ];
  for (const { incident, variant, scores, isValid } of measurements) {
    const add = (label: string, format: (score: Score) => string, target?: number): void => {
      const cells = contestants.map((name) => scores[name]).map((score) => (score === undefined ? '' : format(score)));
      rows.push([`\`${incident}\`: ${label}${isValid ? '' : ' (**invalid**)'}`, ...cells, String(target ?? '')]);
    };
    const { title, target } = incidentOf(incident);
    add(title, ({ lostPercent }) => lostPercent.toFixed(1), target);
    if (incident === 'calm') add('share of each backend, %', sharesOf);
    if (incident === 'surge')
      add(
        'seconds until service is normal',
        ({ recoverySeconds }) => recoverySeconds?.toFixed(1) ?? `> ${variant.afterSeconds}`,
        RECOVERY_TARGET_SECONDS,
      );
  }
  return rows.map((row) => `| ${(hasTargets ? row : row.slice(0, -1)).join(' | ')} |`).join('\n');
}
