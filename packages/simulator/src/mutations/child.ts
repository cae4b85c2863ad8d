/**
 * Child process for one mutation. Loads the mutated product, runs seeds until a checker reports a violation, and prints
 * the outcome as one line of JSON.
 */
import { loadMutated } from './load-mutated.ts';
import { MUTATIONS } from './table.ts';

export interface MutationOutcome {
  readonly name: string;
  readonly caughtBy: string | null;
  readonly seeds: number;
  readonly text: string;
}

const [, , name = '', firstSeed = '1'] = process.argv;
const mutation = MUTATIONS.find((candidate) => candidate.name === name);
if (mutation === undefined) throw new Error(`unknown mutation: ${name}`);

const wasApplied = loadMutated(mutation);

function report(outcome: Omit<MutationOutcome, 'name'>): void {
  process.stdout.write(`${JSON.stringify({ name, ...outcome })}\n`);
}

let seeds = 1;
process.on('unhandledRejection', (error) => {
  report({ caughtBy: 'no uncaught error', seeds, text: String(error) });
  process.exit(0);
});

const { runSimulation } = await import('../run/run.ts');
const result = await runSimulation({
  seeds: mutation.withinSeeds,
  firstSeed: Number(firstSeed),
  onProgress: ({ seedsDone }) => {
    seeds = seedsDone + 1;
  },
});
if (!wasApplied()) throw new Error(`${name}: a mutated file was never loaded`);
report({
  caughtBy: result.failure?.violation.checker ?? null,
  seeds: result.seedsDone,
  text: (result.failure?.violation.text ?? '').slice(0, 200),
});
