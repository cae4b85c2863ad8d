/**
 * Runs the model test: `./scripts/with-node node test/model/main.ts SEED [SCENARIO]`. It has its own process,
 * because it replaces the global clocks and timers.
 */
import { SeededRandom } from '../harness/random.ts';
import { replaceAlignedInterval } from './aligned-interval.ts';
import type { Setup } from './world.ts';

replaceAlignedInterval();
const { DEPLOYMENT_SITUATIONS, playDeployment } = await import('./deployment.ts');
const { CHANGES, FAULTS, REPAIRS } = await import('./events.ts');
const { LARGE_SITUATIONS } = await import('./observers.ts');
const { Scenario, SITUATIONS } = await import('./scenario.ts');
const { AFFINITIES, LARGE_SHAPES, POLICIES, SHAPES, World } = await import('./world.ts');

/** After one scenario for each setup, a run continues up to this limit until every situation has occurred. */
const SCENARIOS_MAX_COUNT = 1_000;

const [seed = 1, only] = process.argv.slice(2).map(Number);
const shapes = Object.keys(SHAPES) as Setup['shape'][];
const setups = AFFINITIES.flatMap((affinity) =>
  shapes.flatMap((shape) => POLICIES.map((observers): Setup => ({ shape, observers, affinity }))),
);
// Large clusters take longer, so each runs with one type of affinity. Their size matters only with `majority`.
for (const shape of Object.keys(LARGE_SHAPES) as Setup['shape'][])
  for (const observers of POLICIES.filter((each) => each === 'majority' || shape === 'seven nodes'))
    setups.push({ shape, observers, affinity: AFFINITIES[(seed + setups.length) % AFFINITIES.length]! });
const required = [
  ...DEPLOYMENT_SITUATIONS,
  ...LARGE_SITUATIONS,
  ...Object.keys({ ...FAULTS, ...CHANGES, ...REPAIRS }),
  ...POLICIES.flatMap((policy) => SITUATIONS.map((situation) => `${policy}: ${situation}`)),
];
const counts = new Map(required.map((name) => [name, 0]));
const count = (name: string): void => void counts.set(name, (counts.get(name) ?? 0) + 1);
const missing = (): string[] => required.filter((name) => counts.get(name) === 0);
function fail(text: string): void {
  console.error(text);
  process.exitCode = 1;
}
const seeds = new SeededRandom(seed);

for (const [at, shape] of (Object.keys({ ...SHAPES, ...LARGE_SHAPES }) as Setup['shape'][]).entries()) {
  const observers = POLICIES[(seed + at) % POLICIES.length]!;
  const world = new World({ shape, observers, affinity: 'cookie' }, seeds.fork());
  await playDeployment(world, count).catch((error: unknown) =>
    fail(`seed ${seed}, ${shape}, ${observers}, at ${world.time.nowMs / 1_000} s: ${String(error)}`),
  );
}

for (let at = 0; at < SCENARIOS_MAX_COUNT; at++) {
  const random = seeds.fork();
  const setup = setups[at % setups.length]!;
  const isLarge = setup.shape in LARGE_SHAPES;
  const isMissing = missing().some((name) =>
    LARGE_SITUATIONS.some((each) => each === name)
      ? isLarge && setup.observers === 'majority'
      : !isLarge && (name.startsWith(`${setup.observers}:`) || !name.includes(':')),
  );
  if (only === undefined ? at >= setups.length && (!isMissing || process.exitCode === 1) : at !== only) continue;
  const world = new World(setup, random);
  const scenario = new Scenario(world, count);
  count('scenarios');
  // Isolation is the rarest situation of a large cluster, and waiting for it by chance would take long.
  const firstFault = isLarge && at >= setups.length ? 'cut a node from all backends' : undefined;
  await scenario.play(firstFault).catch((error: unknown) => {
    const title = `./scripts/with-node node test/model/main.ts ${seed} ${at} (${Object.values(setup).join(', ')})`;
    fail([title, ...scenario.history, `${world.time.nowMs / 1_000} s: ${String(error)}`].join('\n  '));
  });
}

if (process.exitCode !== 1 && only === undefined) for (const name of missing()) fail(`never occurred: ${name}`);
for (const [name, times] of counts) console.log(`${String(times).padStart(7)}  ${name}`);
