/**
 * Prints the percentage of requests that each simulated incident loses, with and without `adaptive`.
 *
 *   ./scripts/with-node node test/model/incidents/main.ts [SETUP_AS_JSON] [INCIDENT,...] [SEEDS]
 */
import { HARMFUL, HARMLESS, type Incident, type Setup } from './incidents.ts';
import { simulate } from './simulation.ts';

const [json = '{}', only = '', seeds = '5'] = process.argv.slice(2);
const setup = JSON.parse(json) as Partial<Setup>;
const mean = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
const rounded = (number: number): number => Math.round(number * 10) / 10;

function row(incident: Incident): Record<string, number> {
  const run = (adaptive: boolean) =>
    Array.from({ length: Number(seeds) }, (_, at) =>
      simulate(incident, { ...setup, seed: at + 1, pool: { ...setup.pool, adaptive } }),
    );
  const results = run(true);
  const lost = results.map(({ lostPercent }) => lostPercent);
  return {
    without: rounded(mean(run(false).map(({ lostPercent }) => lostPercent))),
    with: rounded(mean(lost)),
    worst: rounded(Math.max(...lost)),
    'recovery s': rounded(mean(results.map(({ recoveryMs }) => recoveryMs)) / 1000),
    avoidances: rounded(mean(results.map(({ events }) => events.filter((event) => event === 'avoided').length))),
    checks: Math.round(mean(results.map(({ checksCount }) => checksCount))),
  };
}

const incidents = Object.entries<Incident>({ ...HARMFUL, ...HARMLESS });
const chosen = incidents.filter(([name]) => only === '' || only.split(',').includes(name));
console.table(Object.fromEntries(chosen.map(([name, incident]) => [name, row(incident)])));
