/** Tests the choice of seeds and items, in processes with the seeds of different runs. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const SCRIPT = `
  const { seeds, someOf } = await import(${JSON.stringify(import.meta.resolve('./rounds.ts'))});
  const items = someOf([...Array(100).keys()], 5);
  console.log(JSON.stringify({ seeds: seeds({ few: 50, many: 500, kept: [93] }), items }));`;

function choicesOf(runSeed: number): { seeds: number[]; items: number[] } {
  const env = { FLOTILLA_TEST_SEED: String(runSeed) };
  return JSON.parse(execFileSync(process.execPath, ['--input-type=module', '-e', SCRIPT], { env, encoding: 'utf8' }));
}

it('repeats the choices of a run, and shares only the kept seeds with the next run', () => {
  const [first, next] = [choicesOf(1), choicesOf(2)];
  expect(choicesOf(1)).toEqual(first);
  expect(new Set(first.seeds).size).toBe(51);
  expect(first.seeds.filter((seed) => next.seeds.includes(seed))).toEqual([93]);
  expect(first.items).toHaveLength(5);
  expect(first.items).toEqual(first.items.toSorted((a, b) => a - b));
  expect(first.items).not.toEqual(next.items);
});
