/**
 * Counts the requests that clients lose when backends hang, slow down, fail or get too much work, with HAProxy, the
 * last release and this checkout. Exits with 1 if a POST was delivered twice, or if the machine was too busy for a
 * valid measurement. It needs root. bench/incidents/README.md describes the method and the options.
 *
 *   ./scripts/with-node node bench/incidents.ts [--preset default,mixed] [--seed 1,2,3] [--only hang,surge] [--who Flotilla]
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { basename, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { LAST_RELEASE, launcherOf } from './harness/baseline.ts';
import { LAUNCHER, withTestbed } from './harness/testbed.ts';
import { type IncidentName, INCIDENTS } from './incidents/catalog.ts';
import { type Contestant, flotilla, haproxy } from './incidents/contestants.ts';
import type { Measurement } from './incidents/stage.ts';
import { tableOf } from './incidents/table.ts';
import { DEFAULTS, PRESETS, validate, type Variant } from './incidents/variants.ts';
import { planAll, runWave, wavesOf } from './incidents/waves.ts';

/** Passes the launcher of the last release into the namespaces. It is set only there, and empty if that is not needed. */
const RELEASE_VARIABLE = 'INCIDENTS_RELEASE_LAUNCHER';

const flagOf = (field: string): string => field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

const { values: options } = parseArgs({
  options: {
    ...Object.fromEntries(Object.keys(DEFAULTS).map((field) => [flagOf(field), { type: 'string' } as const])),
    preset: { type: 'string', default: 'default' },
    only: { type: 'string', default: 'all' },
    seed: { type: 'string', default: String(DEFAULTS.seed) },
    baseline: { type: 'string' },
    who: { type: 'string', default: '' },
    parallel: { type: 'string', default: '16' },
    'max-rate': { type: 'string', default: '800' },
    threads: { type: 'string', default: '2' },
    pool: { type: 'string', default: '{}' },
    logs: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});

const takesPart = ({ name }: Contestant): boolean => new RegExp(options.who).test(name);

function select(list: string, known: readonly string[]): readonly string[] {
  const names = list === 'all' ? known : list.split(',');
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`unknown name ${unknown}: choose from ${known.join(', ')}`);
  return names;
}

function variantOf(preset: string, seed: number): Variant {
  const overrides = Object.entries(DEFAULTS).flatMap(([field, usual]) => {
    const text = (options as Record<string, unknown>)[flagOf(field)];
    return text === undefined ? [] : [[field, typeof usual === 'number' ? Number(text) : text] as const];
  });
  const variant = { ...DEFAULTS, ...PRESETS[preset], ...Object.fromEntries(overrides), seed };
  validate(variant);
  return variant;
}

const presets = select(options.preset, Object.keys(PRESETS));
const seeds = options.seed.split(',').map(Number);
const variants = presets.flatMap((preset) => seeds.map((seed) => [preset, variantOf(preset, seed)] as const));
const incidents = select(options.only, Object.keys(INCIDENTS)) as readonly IncidentName[];
const pool = JSON.parse(options.pool) as object;

const released = { name: `Flotilla ${options.baseline === undefined ? LAST_RELEASE : basename(options.baseline)}` };
const current: readonly Contestant[] = [
  { name: 'Flotilla, default', pool },
  { name: 'Flotilla, learnLimit', pool: { ...pool, learnLimit: true } },
  { name: 'Flotilla, plain', pool: { ...pool, adaptive: false } },
  {
    name: 'Flotilla, reserveWorkers',
    pool: { ...pool, reserveWorkers: true },
    suits: ({ reports }) => reports === 'hang',
  },
];

const baselineLauncher = (): string =>
  options.baseline === undefined ? launcherOf(LAST_RELEASE) : resolve(options.baseline, 'flotilla');

/** The network namespace confines the firewall rules, and the PID namespace ends all processes with the run. */
function runInNamespaces(): number {
  // Both installations may need the npm registry, which is out of reach afterwards.
  const launcher = takesPart(released) ? baselineLauncher() : '';
  for (const program of [LAUNCHER, launcher]) if (program !== '') execFileSync(program, ['--version']);
  // Linux divides CPU time among sessions first, so the load generator must not share one with other programs.
  const unshare = ['unshare', '--net', '--pid', '--mount-proc', '--kill-child', 'setsid'];
  const { status, error } = spawnSync('setpriv', ['--pdeathsig=KILL', ...unshare, ...process.argv], {
    stdio: 'inherit',
    env: { ...process.env, [RELEASE_VARIABLE]: launcher },
  });
  if (error !== undefined) throw error;
  return status ?? 1;
}

const labelOf = ({ preset, incident, variant }: Measurement): string => `${preset}, ${incident}, seed ${variant.seed}`;

function problemsOf(measurement: Measurement): string[] {
  const { scores, isValid } = measurement;
  const problems = Object.entries(scores)
    .filter(([, { repeatedPosts }]) => repeatedPosts > 0)
    .map(([name, { repeatedPosts }]) => `${name} delivered ${repeatedPosts} POST requests twice`);
  if (!isValid) problems.push('the load generator or the backends were short of CPU time; lower --max-rate');
  return problems.map((problem) => `${labelOf(measurement)}: ${problem}`);
}

function logProgress(measurement: Measurement): void {
  const { scores, lagMs, oversleptMs } = measurement;
  const losses = Object.values(scores).map(({ lostPercent }) => lostPercent.toFixed(1));
  const delays = `sent up to ${lagMs.toFixed(0)} ms late, overslept ${oversleptMs.toFixed(1)} ms`;
  console.error(`  ${labelOf(measurement)}: ${losses.join(' | ')} (${delays})`);
}

async function measure(releaseLauncher: string): Promise<number> {
  if (Object.keys(networkInterfaces()).length > 0) throw new Error(`unset ${RELEASE_VARIABLE}`);
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
  const { threads, logs } = options;
  if (logs !== undefined) mkdirSync(logs, { recursive: true });
  const balancers = [
    ...[haproxy(false), haproxy(true)].filter(({ contestants }) => contestants.some(takesPart)),
    flotilla([released].filter(takesPart), { launcher: releaseLauncher, slot: 0, threads, logs }),
    flotilla(current.filter(takesPart), { launcher: LAUNCHER, slot: 1, threads, logs }),
  ].filter(({ contestants }) => contestants.length > 0);
  const plans = planAll(variants, incidents, balancers);
  if (plans.length === 0) throw new Error('these options leave nothing to measure');
  const waves = wavesOf(plans, Number(options.parallel), Number(options['max-rate']));
  const measurements: Measurement[] = [];
  await withTestbed(async (testbed) => {
    await Promise.all(balancers.map(async (balancer) => balancer.start?.(testbed)));
    for (const [index, wave] of waves.entries()) {
      console.error(`wave ${index + 1} of ${waves.length}, after ${process.uptime().toFixed(0)} s`);
      const results = await runWave(testbed, wave, balancers);
      results.forEach(logProgress);
      measurements.push(...results);
    }
  });

  measurements.sort(
    (a, b) => incidents.indexOf(a.incident) - incidents.indexOf(b.incident) || a.variant.seed - b.variant.seed,
  );
  const names = balancers
    .flatMap(({ contestants }) => contestants.map(({ name }) => name))
    .filter((name) => measurements.some(({ scores }) => name in scores));
  if (options.json) console.log(JSON.stringify(measurements));
  else
    for (const preset of presets) {
      const own = measurements.filter((measurement) => measurement.preset === preset);
      console.log(`\n### ${preset}\n\n${tableOf(own, names, ['default', 'mixed'].includes(preset))}`);
    }
  const problems = measurements.flatMap(problemsOf);
  for (const problem of problems) console.error(problem);
  return problems.length === 0 ? 0 : 1;
}

const releaseLauncher = process.env[RELEASE_VARIABLE];
process.exitCode = releaseLauncher === undefined ? runInNamespaces() : await measure(releaseLauncher);
