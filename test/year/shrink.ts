/**
 * Shrinks a violation to one app with few features and steps. Apps are independent, so each round plays many smaller
 * versions of the app at once.
 */
import type { Violation } from './rules.ts';
import { type Act, type AppStep, type Feature, type Features, SIMPLEST, type Story } from './story.ts';

const ROUNDS_MAX_COUNT = 3;

/** One app, with its steps in each act. */
interface Version {
  readonly features: Features;
  readonly steps: readonly (readonly AppStep[])[];
}

type Simplify = (version: Version) => Version;
export type Play = (story: Story) => Promise<readonly Violation[]>;

function simplifications({ features, steps }: Version): Simplify[] {
  const names = (Object.keys(features) as Feature[]).filter((name) => features[name] !== SIMPLEST[name]);
  const removable = steps.flat().filter(({ name }) => name !== 'create');
  return [
    ...removable.map(
      (step): Simplify =>
        (version) => ({ ...version, steps: version.steps.map((all) => all.filter((other) => other !== step)) }),
    ),
    ...names.map(
      (name): Simplify =>
        (version) => ({ ...version, features: { ...version.features, [name]: SIMPLEST[name] } }),
    ),
  ];
}

/** Returns the same violation in a smaller story, or null if the app does not show it without the other apps. */
export async function shrink(story: Story, violation: Violation, play: Play): Promise<Violation | null> {
  if (violation.app === null) return null;
  const { position, features, steps: begun } = violation.app;
  const acts = story.acts.slice(0, violation.act + 1);
  const isNeeded = (step: AppStep): boolean => begun.includes(step);
  const whole: Version = { features, steps: acts.map(({ steps }) => (steps[position] ?? []).filter(isNeeded)) };

  const playAll = async (company: readonly Act[], versions: readonly Version[]): Promise<(Violation | undefined)[]> => {
    const found = await play({
      seed: story.seed,
      apps: versions.map((version) => version.features),
      acts: company.map((act, at) => ({ ...act, steps: versions.map(({ steps }) => steps[at] ?? []) })),
    });
    const isSame = ({ rule, step }: Violation): boolean => rule === violation.rule && step.name === violation.step.name;
    return versions.map((_, at) => found.find((other) => other.app?.position === at && isSame(other)));
  };

  const quiet = (act: Act): Act => ({ ...act, admin: null, nodes: [] });
  const onlyLast = acts.map((act, at) => (at === violation.act ? act : quiet(act)));
  const isAdmins = acts[violation.act]?.admin?.name === violation.step.name;
  const all = simplifications(whole);
  for (const company of isAdmins ? [onlyLast, acts] : [acts.map(quiet), acts]) {
    const [unchanged, ...single] = await playAll(company, [whole, ...all.map((simplify) => simplify(whole))]);
    let harmless = all.filter((_, at) => single[at] !== undefined);
    let [smallest, shortest] = [whole, [unchanged, ...single].findLast((found) => found !== undefined)];
    if (shortest === undefined) continue;
    // Two parts may each be needless only because of the other, so a round tries each number of simplifications.
    for (let round = 0; round < ROUNDS_MAX_COUNT && harmless.length > 0; round++) {
      let version = smallest;
      const versions = harmless.map((simplify) => (version = simplify(version)));
      const results = await playAll(company, versions);
      const last = results.findLastIndex((found) => found !== undefined);
      [smallest, shortest] = [versions[last] ?? smallest, results[last] ?? shortest];
      harmless = harmless.slice(last + 2);
    }
    return shortest;
  }
  return null;
}
