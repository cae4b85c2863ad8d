/**
 * Prints the percentage of requests that each simulated incident loses, with and without `adaptive`.
 *
 *   ./scripts/with-node node test/model/incidents/main.ts [--sites FROM-TO] [--site JSON] [--only INCIDENT,...] [--seeds 5]
 *
 * Without `--sites`, it plays the uniform site. `--site` replaces fields of each site.
 */
import { parseArgs } from 'node:util';
import { compare, meanLostPercent } from './comparison.ts';
import { type Incident, INCIDENTS } from './incidents.ts';
import { mixedSite, type Site, UNIFORM } from './site.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { sites: text, site: text, only: text, seeds: text } });
const range = (from: number, to = from): number[] => Array.from({ length: to - from + 1 }, (_, at) => from + at);
const rounded = (number: number): number => Math.round(number * 10) / 10;

const [from = 0, to = from] = values.sites?.split('-').map(Number) ?? [];
const changes = JSON.parse(values.site ?? '{}') as Partial<Site>;
const seeds = range(1, Number(values.seeds ?? 5));

function row(name: string, incident: Incident): Record<string, number> {
  const comparisons = range(from, to).map((number) => {
    const site = { ...(values.sites === undefined ? UNIFORM : mixedSite(number)), ...changes };
    const comparison = compare(site, incident, seeds);
    for (const harm of comparison.harms) console.log(`site ${number}, ${name}, ${harm}`);
    return comparison;
  });
  const results = comparisons.flatMap(({ adaptive }) => adaptive);
  const perRun = (event: string): number =>
    rounded(results.flatMap(({ events }) => events.filter((each) => each.event === event)).length / results.length);
  return {
    plain: rounded(meanLostPercent(comparisons.flatMap(({ plain }) => plain))),
    adaptive: rounded(meanLostPercent(results)),
    worst: rounded(Math.max(...results.map(({ lostPercent }) => lostPercent))),
    avoidances: perRun('avoided'),
    limits: perRun('overloaded'),
    'harmed sites': comparisons.filter(({ harms }) => harms.length > 0).length,
  };
}

const chosen = Object.entries<Incident>(INCIDENTS).filter(([name]) => values.only?.split(',').includes(name) !== false);
console.table(Object.fromEntries(chosen.map(([name, incident]) => [name, row(name, incident)])));
