/**
 * Simulates failing members: `./scripts/with-node node test/model/members/main.ts SEED [TITLE]`. With a part of a title,
 * it runs the matching scenarios and prints their logs. It has its own process, because it replaces parts of Node.js.
 */
import { deepStrictEqual } from 'node:assert';
import { registerHooks } from 'node:module';
import { replaceAlignedInterval } from '../aligned-interval.ts';
import { FAULTS } from './faults.ts';

replaceAlignedInterval();
registerHooks({
  resolve(specifier, context, next) {
    const worker = /\?worker=(\d+)$/.exec(context.parentURL ?? '')?.[1];
    if (specifier !== 'node:worker_threads' || worker === undefined) return next(specifier);
    return next(`data:text/javascript,export const { parentPort, workerData } = startingWorker; // ${worker}`);
  },
});
// The hooks apply only to modules that are loaded after them.
const { Scenario } = await import('./scenario.ts');
const { simulateThreads } = await import('./threads.ts');
simulateThreads();

const [seed = '1', only] = process.argv.slice(2);
const cases = Object.entries(FAULTS)
  .flatMap(([name, fault]) =>
    (fault.role ? [fault.role] : (['leader', 'follower'] as const)).map((role) => ({
      title: `${role}: ${name}`,
      fault,
      role,
    })),
  )
  .filter(({ title }) => title.includes(only ?? ''));

async function play({ title, fault, role }: (typeof cases)[number]) {
  const scenario = new Scenario(`${seed} ${title}`, fault);
  await scenario.play(role).catch((error: Error) => scenario.violations.push(String(error.stack)));
  return scenario;
}

/** The limits prove nothing unless the clients notice moves and breaks, and an address returns to a node that recovers. */
const unseen = new Set(['a break', 'a return without a break']);
for (const [at, each] of cases.entries()) {
  const { history, violations, longestMs, clients } = await play(each);
  if (only !== undefined) console.log(history.join('\n'));
  const figures = [...longestMs].flatMap(([symptom, ms]) =>
    symptom in each.fault.limitsMs ? `${symptom} ${ms} ms` : [],
  );
  const { movesCount, breaksCount } = clients;
  if (breaksCount > 0) unseen.delete('a break');
  else if (movesCount > 1) unseen.delete('a return without a break');
  console.log(`${each.title}: ${[...figures, `${movesCount} moves`, `${breaksCount} breaks`].join(', ')}`);
  for (const violation of violations)
    console.error(`FAILED: test/model/members/main.ts ${seed} '${each.title}': ${violation}`);
  if (violations.length > 0) process.exitCode = 1;
  if (only === undefined && at === Number(seed) % cases.length) deepStrictEqual((await play(each)).history, history);
}
if (only === undefined) deepStrictEqual([...unseen], [], `no scenario had ${[...unseen].join(' or ')}`);
console.log(`${cases.length} scenarios`);
