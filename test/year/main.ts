/**
 * Plays generated seasons of a company on real nodes, and exits with 1 if one of them violates a rule. README.md explains it.
 *
 *   npm run year -- [--minutes N] [--seed N] [--previous | --code CLONE] [--no-shrink] [--verbose]
 */
import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { takeIncidents } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE, releasedCode } from '../harness/released-code.ts';
import { hasStalled, takePriority } from './clock.ts';
import { Coverage } from './coverage.ts';
import { KNOWN_FAULTS } from './known-faults.ts';
import { enterNetwork } from './network.ts';
import type { Violation } from './rules.ts';
import { FINAL_STEP, playSeason } from './season.ts';
import { shrink } from './shrink.ts';
import { describeStep, type Feature, FEATURES, type Story, writeStory } from './story.ts';

const EXIT_USAGE = 64;
const LOG_MAX_LINES = 40;

function usage(): never {
  console.error(
    'usage: npm run year -- [--minutes N] [--seed N] [--previous | --code CLONE] [--no-shrink] [--verbose]',
  );
  process.exit(EXIT_USAGE);
}

function parseOptions() {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  try {
    return parseArgs({
      options: { minutes: text, seed: text, code: text, previous: flag, 'no-shrink': flag, verbose: flag },
    }).values;
  } catch {
    return usage();
  }
}

const values = parseOptions();
const minutes = Number(values.minutes ?? 0);
const firstSeed = Number(values.seed ?? (process.env['FLOTILLA_TEST_SEED'] ||= String(randomInt(2 ** 31))));
const clone = resolve(process.env['INIT_CWD'] ?? '', values.code ?? REPOSITORY);
if (!(minutes >= 0) || !Number.isInteger(firstSeed) || !existsSync(join(clone, 'packages/cli'))) usage();
// The release may have to be installed, which needs the network.
const released = hasRelease(PREVIOUS_RELEASE.commit) ? await releasedCode(PREVIOUS_RELEASE.commit) : null;
const code = values.previous === true ? (released ?? usage()) : values.code === undefined ? REPOSITORY : clone;
await enterNetwork();
takePriority();
// Nodes and commands start much faster from the bundles of their checkout.
const loader = join(REPOSITORY, '.tools/use-bundles.mjs');
if (existsSync(loader)) process.env['NODE_OPTIONS'] = `--import=${pathToFileURL(loader).href}`;

const progress = (text: string): void =>
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(5)} s  ${text}`);
const options = { code, previousCode: released ?? code, progress };

function describe({ rule, text, step, app, log }: Violation): string {
  const names = Object.keys(FEATURES) as Feature[];
  const features = names.filter((name) => app !== null && app.features[name] !== FEATURES[name][0]);
  return [
    `${rule}: ${text}`,
    `  in or after the step: ${describeStep(step)}`,
    ...(app === null
      ? []
      : [`  features: ${features.map((name) => `${name}=${app.features[name]}`).join(' ') || 'none'}`]),
    ...log.slice(-LOG_MAX_LINES).map((line) => `  ${line}`),
  ].join('\n');
}

/** An overload can explain failed requests and their consequences, but no wrong response. */
const OF_OVERLOAD =
  /fails with .*(ECONNRESET|EPIPE|AbortError|hang up|disconnected before)|gets 50[234]|in place of an error|from another server|is critical|requests fail, and \d|^deploy exits with 1: flotilla: [a-z]|exits with 69/;
const OVERLOAD = 'no fault: the machine was so overloaded that servers or nodes stood still';

/** Nothing excuses a response that belongs to somebody else. */
const FOREIGN = /gets (a|the) page (of|\/)/;

function knownAs(violation: Violation): string | undefined {
  if (FOREIGN.test(violation.text)) return undefined;
  const [name] = Object.entries(KNOWN_FAULTS).find(([, matches]) => matches(violation)) ?? [];
  return name ?? (hasStalled() && OF_OVERLOAD.test(violation.text) ? OVERLOAD : undefined);
}

const coverage = new Coverage();
const knownCounts = new Map<string, number>();
let [stepsCount, failedCount] = [0, 0];

async function playAndReport(seed: number): Promise<void> {
  const story = writeStory(seed);
  const failures: Violation[] = [];
  const shown = new Set<string>();
  progress(`season with --seed ${seed}`);
  await playSeason(story, {
    ...options,
    comparesWithFreshCluster: true,
    hasSuccessors: true,
    onStep(name, features) {
      stepsCount++;
      coverage.add(name, features);
    },
    onViolation(violation) {
      const name = knownAs(violation);
      if (name === undefined) {
        failedCount++;
        failures.push(violation);
        console.log(`\nFAILED ${describe(violation)}\nTo replay it: npm run year -- --seed ${seed}\n`);
        return false;
      }
      const example = `${name} ${violation.app?.position} ${describeStep(violation.step)}`;
      if (values.verbose === true && !shown.has(example)) console.log(`\nknown (${name}) ${describe(violation)}\n`);
      shown.add(example);
      knownCounts.set(name, (knownCounts.get(name) ?? 0) + 1);
      return true;
    },
  });
  for (const { source, line } of takeIncidents().logged) {
    failedCount++;
    console.log(`\nFAILED: ${source} has logged ${line.slice(0, 1_000)}`);
  }
  const first = failures.find(({ app }) => app !== null);
  if (first === undefined || values['no-shrink'] === true) return;
  progress('shrinking the first failure');
  const shortest = await shrink(story, first, (smaller) => replay(smaller, first.step === FINAL_STEP));
  console.log(
    shortest === null ? '\nThe app has not failed again without the others.' : `\nSHORTEST ${describe(shortest)}\n`,
  );
}

/** Returns the violations that are not known. */
async function replay(story: Story, comparesWithFreshCluster: boolean): Promise<Violation[]> {
  const found: Violation[] = [];
  const onViolation = (violation: Violation): boolean => {
    const isKnown = knownAs(violation) !== undefined;
    if (!isKnown) found.push(violation);
    return isKnown;
  };
  await playSeason(story, { ...options, comparesWithFreshCluster, hasSuccessors: false, onStep() {}, onViolation });
  return found;
}

let seed = firstSeed;
do {
  await playAndReport(seed).catch((error: unknown) => {
    failedCount++;
    console.log(`\nFAILED: the season with --seed ${seed} could not be finished:`, error);
  });
  seed++;
} while (performance.now() < minutes * 60_000);

console.log(`\n${String(coverage)}`);
for (const [name, count] of knownCounts) console.log(`Seen ${count} times: ${name}`);
console.log(`${Math.max(0, stepsCount - failedCount)} passed, ${failedCount} failed`);
process.exit(failedCount > 0 ? 1 : 0);
