/** Writes the story of one season from a seed: which apps a company has, and what its people do. It is pure. */
import { SeededRandom } from '../harness/random.ts';

/** Each feature is drawn independently. Its first value is the simplest, and a repeated value is more likely. */
export const FEATURES = {
  owner: ['admin', 'team', 'pipeline'],
  certificate: ['none', 'ordered', 'ordered', 'uploaded'],
  subdomains: ['none', 'listed', 'wildcard'],
  cache: ['none', 'none', 'default', 'lifetime', 'ignoring', 'trusting'],
  framework: ['plain', 'next', 'express', 'django', 'careless'],
  login: ['none', 'none', 'none', 'basic', 'basic', 'forward'],
  affinity: ['none', 'cookie'],
  discovery: ['none', 'none', 'none', 'none', 'all', 'some'],
  check: ['guess', 'path', 'path', 'none'],
  filter: ['none', 'compress', 'cors', 'deny', 'error-page', 'rate-limit', 'concurrency-limit', 'rewrite-response'],
  servers: ['own', 'own', 'own', 'shared'],
  connections: ['short', 'sockets', 'streams'],
  audience: ['crowd', 'crowd', 'crowd', 'office', 'readers'],
  traffic: ['quiet', 'quiet', 'busy'],
  robots: ['none', 'monitor', 'scanner', 'bot'],
  twin: ['none', 'none', 'none', 'plain'],
} as const;

export type Feature = keyof typeof FEATURES;
export type Features = { readonly [Name in Feature]: (typeof FEATURES)[Name][number] };

interface StepKind {
  /** About how long the step takes. */
  readonly seconds: number;
  readonly weight?: number;
  /** One value of each list is drawn. */
  readonly options?: readonly (readonly string[])[];
  readonly needs?: (features: Features) => boolean;
}

const settings = (...names: Feature[]): string[] =>
  names.flatMap((name) => [...new Set(FEATURES[name])].map((value) => `${name}=${value}`));

/** `label` changes only a header that visitors see. */
const EDITS = [
  ...settings('subdomains', 'subdomains', 'cache', 'login'),
  ...[
    'certificate=ordered',
    'certificate=uploaded',
    'ca=staging',
    'ca=staging',
    'ca=default',
    'filter=deny',
    'label=new',
  ],
];
const WAYS_BACK = ['rollback', 'revert'];
const FLAWS = ['errors', 'cart', 'sockets', 'slow', 'files'];

/** What the team of an app does, and what happens to its servers. */
export const APP_STEPS = {
  create: { seconds: 5, weight: 0 },
  edit: { seconds: 5, weight: 3, options: [EDITS] },
  'edit and undo': { seconds: 10, weight: 3, options: [EDITS, WAYS_BACK] },
  mistake: { seconds: 40, weight: 3, options: [['port', 'tls', 'dns-key'], ['unguarded', 'guarded'], WAYS_BACK] },
  purge: { seconds: 3, options: [['host', 'prefix']], needs: ({ cache }) => cache !== 'none' },
  close: { seconds: 3 },
  reopen: { seconds: 3 },
  'hand over': { seconds: 8, needs: ({ owner }) => owner !== 'admin' },
  delete: { seconds: 3 },
  'change password': { seconds: 3, weight: 2, needs: ({ login }) => login === 'basic' },
  renew: { seconds: 5, needs: ({ certificate }) => certificate !== 'none' },
  drain: { seconds: 12, options: [['maintenance', 'weight']], needs: ({ servers }) => servers === 'own' },
  scale: { seconds: 15, options: [['up', 'down']], needs: ({ servers }) => servers === 'own' },
  deploy: { seconds: 50, weight: 3 },
  'deploy broken': { seconds: 100, weight: 5, options: [FLAWS] },
  shift: { seconds: 40, weight: 2, options: [['sound', 'sound', ...FLAWS], WAYS_BACK] },
  outage: {
    seconds: 110,
    weight: 7,
    options: [
      ['errors', 'errors', 'dead', 'hang', 'cart', 'certificate'],
      ['visitors stay', 'visitors leave'],
    ],
  },
  'lose a server': { seconds: 20 },
  night: { seconds: 70, weight: 2, needs: ({ robots }) => robots !== 'none' },
  surge: { seconds: 70, weight: 2, needs: ({ twin, login }) => twin !== 'none' && login === 'none' },
} as const satisfies Record<string, StepKind>;

/** These happen while the teams work. */
export const NODE_STEPS = {
  restart: { seconds: 15 },
  kill: { seconds: 20 },
  replace: { seconds: 25 },
  transfer: { seconds: 3 },
  drain: { seconds: 10 },
  'restart all': { seconds: 40 },
} as const satisfies Record<string, StepKind>;

/** Each of these has an act of its own, in which a few teams take one step between the admin's first and last command. */
export const ADMIN_STEPS = {
  'apply the cluster file': {
    seconds: 8,
    weight: 4,
    options: [
      ['setting', 'setting', 'deny'],
      ['plain', 'merge', 'overwrite', 'without revision'],
    ],
  },
  'roll the cluster back': { seconds: 10, weight: 3 },
  'deny through the API': { seconds: 3 },
  'remove through the API': { seconds: 5, options: [['keep', 'replace']] },
  'add a default route': { seconds: 3 },
  block: { seconds: 3 },
  rotate: { seconds: 25 },
  restore: { seconds: 30 },
  upgrade: { seconds: 40, weight: 0 },
} as const satisfies Record<string, StepKind>;

export interface Step<Name extends string = string> {
  readonly name: Name;
  readonly options: readonly string[];
}
export type AppStep = Step<keyof typeof APP_STEPS>;

/** The apps play their steps at the same time, and the next act begins when all have finished. */
export interface Act {
  readonly admin: Step<keyof typeof ADMIN_STEPS> | null;
  readonly nodes: readonly Step<keyof typeof NODE_STEPS>[];
  /** By the position of the app. */
  readonly steps: readonly (readonly AppStep[])[];
}

export interface Story {
  readonly seed: number;
  readonly apps: readonly Features[];
  readonly acts: readonly Act[];
}

const APPS_COUNT = 20;
const [LONG_ACT_SECONDS, SHORT_ACT_SECONDS, ADMIN_ACTS_SECONDS] = [120, 20, 35];
const [LATE_APP_RATIO, UPGRADE_RATIO, MEANWHILE_RATIO] = [0.1, 0.2, 0.25];
const MEANWHILE_MAX_SECONDS = 5;
export const CREATE: AppStep = { name: 'create', options: [] };

export const describeStep = ({ name, options }: Step): string =>
  options.length === 0 ? name : `${name} (${options.join(', ')})`;

function drawStep<Name extends string>(
  random: SeededRandom,
  kinds: Readonly<Record<Name, StepKind>>,
  fits: (kind: StepKind) => boolean,
): Step<Name> | null {
  const names = (Object.keys(kinds) as Name[]).filter((name) => fits(kinds[name]));
  const lots = names.flatMap((name) => Array.from({ length: kinds[name].weight ?? 1 }, () => name));
  if (lots.length === 0) return null;
  const name = random.pick(lots);
  return { name, options: (kinds[name].options ?? []).map((values) => random.pick(values)) };
}

/** Draws steps until no further one fits into the time. */
function drawSteps<Name extends string>(
  random: SeededRandom,
  kinds: Readonly<Record<Name, StepKind>>,
  seconds: number,
  features?: Features,
): Step<Name>[] {
  const steps: Step<Name>[] = [];
  let leftSeconds = seconds;
  const fits = (kind: StepKind) =>
    kind.seconds <= leftSeconds && (features === undefined || (kind.needs?.(features) ?? true));
  for (let step = drawStep(random, kinds, fits); step !== null; step = drawStep(random, kinds, fits)) {
    steps.splice(random.integer(0, steps.length), 0, step);
    leftSeconds -= kinds[step.name].seconds;
  }
  return steps;
}

/** A team does not leave its app closed or deleted for long, because most other steps would then show nothing. */
function withRecovery(steps: readonly AppStep[]): AppStep[] {
  return steps.flatMap((step, at): AppStep[] => {
    const previous = steps[at - 1]?.name;
    const isQuick = APP_STEPS[step.name].seconds <= 10;
    const reopen: AppStep = { name: 'reopen', options: [] };
    if (previous === 'delete') return [CREATE, step];
    return previous === 'close' ? (isQuick ? [step, reopen] : [reopen, step]) : [step];
  });
}

function drawFeatures(random: SeededRandom): Features {
  const entries = Object.entries(FEATURES).map(([name, values]) => [name, random.pick<string>(values)]);
  return Object.fromEntries(entries) as Features;
}

export function writeStory(seed: number): Story {
  const random = new SeededRandom(seed);
  const apps = Array.from({ length: APPS_COUNT }, () => drawFeatures(random));
  const isLate = apps.map(() => random.chance(LATE_APP_RATIO));
  const work = (seconds: number, first: readonly AppStep[]): Act => ({
    admin: null,
    nodes: drawSteps(random, NODE_STEPS, seconds / 2),
    steps: apps.map((features) => [...first, ...withRecovery(drawSteps(random, APP_STEPS, seconds, features))]),
  });
  const meanwhile = (features: Features): AppStep[] =>
    random.chance(MEANWHILE_RATIO) ? drawSteps(random, APP_STEPS, MEANWHILE_MAX_SECONDS, features) : [];
  const adminActs = drawSteps(random, ADMIN_STEPS, ADMIN_ACTS_SECONDS).map(
    (admin): Act => ({ admin, nodes: [], steps: apps.map(meanwhile) }),
  );
  const upgrade: Act = { admin: { name: 'upgrade', options: [] }, nodes: [], steps: apps.map(() => []) };
  const acts = [
    { admin: null, nodes: [], steps: isLate.map((late) => (late ? [] : [CREATE])) },
    ...(random.chance(UPGRADE_RATIO) ? [upgrade] : []),
    work(LONG_ACT_SECONDS, [CREATE]),
    ...adminActs,
    work(SHORT_ACT_SECONDS, [CREATE]),
  ];
  return { seed, apps, acts };
}
