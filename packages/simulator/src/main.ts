/**
 * The simulator's command line: `./flotilla sim --seeds N [--seed S] [--time 30s]` runs seeds and shows progress, speed
 * and coverage. For a single seed, `--trace N` prints the last N trace lines, `--plan` prints its plan, and `--shrink`
 * finds the smallest plan with the same failure.
 *
 * The exit code is 1 if a property was violated, and 2 if the coverage was incomplete.
 */
import { parseArgs } from 'node:util';
import { planOf } from './plan/plan.ts';
import type { Plan } from './plan/plan.ts';
import { runSimulation } from './run/run.ts';
import { shrink } from './run/shrink.ts';
import { simulate } from './run/simulate.ts';
import { coverageText, failureText, progressText } from './run/report.ts';

const SHRINK_RUNS_MAX_COUNT = 200;

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const USAGE_EXIT_CODE = 64;
const { values, firstSeed, timeMs, seeds, keepLines } = orUsage(() => {
  const parsed = parseArgs({
    options: {
      seeds: { type: 'string', default: '100' },
      seed: { type: 'string', default: '1' },
      time: { type: 'string', default: '30s' },
      trace: { type: 'string' },
      plan: { type: 'boolean', default: false },
      shrink: { type: 'boolean', default: false },
    },
  });
  const given = parsed.values;
  return {
    values: given,
    firstSeed: toCount('--seed', given.seed),
    timeMs: toMs(given.time),
    seeds: toCount('--seeds', given.seeds),
    keepLines: given.trace === undefined ? null : toCount('--trace', given.trace),
  };
});

if (values.plan) print(JSON.stringify(planOf(firstSeed, timeMs), null, 2));
else if (values.shrink) await shrinkOne();
else if (keepLines !== null) await traceOne(keepLines);
else await runMany(seeds);

/** Runs `parse`. If it throws, prints the error and the usage, and exits. */
function orUsage<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
    process.stderr.write('--seeds N [--seed S] [--time 30s]; for one seed: --trace LINES, --plan, --shrink\n');
    process.exit(USAGE_EXIT_CODE);
  }
}

async function traceOne(keepLines: number): Promise<void> {
  const result = await simulate(planOf(firstSeed, timeMs), { keepLines });
  for (const line of result.lastLines) print(line);
  print(`trace ${result.traceHash}, ${result.traceLines} lines`);
  if (result.violation === null) return;
  print(failureText({ seed: firstSeed, timeMs, violation: result.violation }));
  process.exitCode = 1;
}

async function shrinkOne(): Promise<void> {
  const plan = planOf(firstSeed, timeMs);
  const evaluate = async (candidate: Plan): Promise<string | null> =>
    (await simulate(candidate)).violation?.checker ?? null;
  const checker = await evaluate(plan);
  if (checker === null) return print(`seed ${firstSeed} violates no property`);
  const { plan: small, runs } = await shrink(plan, checker, evaluate, SHRINK_RUNS_MAX_COUNT);
  print(JSON.stringify(small, null, 2));
  print(`${checker}: reduced ${plan.faults.length} faults to ${small.faults.length} in ${runs} runs`);
  process.exitCode = 1;
}

async function runMany(seeds: number): Promise<void> {
  let printedMs = 0;
  const result = await runSimulation({
    seeds,
    firstSeed,
    timeMs,
    onProgress: (progress) => {
      if (progress.elapsedMs - printedMs < 1000 && progress.seedsDone < seeds) return;
      printedMs = progress.elapsedMs;
      print(progressText(progress));
    },
  });
  print(coverageText(result.coverage));
  if (result.failure !== null) {
    print(failureText(result.failure));
    process.exitCode = 1;
  } else if (result.missing.length > 0) {
    print(`INVALID: incomplete coverage; these events never occurred: ${result.missing.join(', ')}`);
    process.exitCode = 2;
  }
}

function toCount(option: string, text: string): number {
  if (!/^\d+$/.test(text)) throw new Error(`${option}: ${text} is not a whole number`);
  return Number(text);
}

function toMs(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h)?$/.exec(text);
  if (match === null) throw new Error(`--time: ${text} is not a duration; use a value such as 30s, 5m or 1h`);
  const unit = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 }[match[2] ?? 's'] ?? 1000;
  return Number(match[1]) * unit;
}
