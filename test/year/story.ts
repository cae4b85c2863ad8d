/** Writes the story of one season from a seed: which apps a company has, and what its people do. It is pure. */
import { SeededRandom } from '../harness/random.ts';

/** Each feature is drawn independently. Its first value is the simplest, and a repeated value is more likely. */
export const FEATURES = {
  owner: ['admin', 'team', 'pipeline'],
  certificate: ['none', 'ordered', 'ordered', 'uploaded'],
  /** The cluster offers a certificate for the names directly below the corporate zone. */
  zone: ['public', 'public', 'public', 'corporate'],
  /** Whether the host is in DNS when its app is first applied. If not, its certificate is issued after `apply` has ended. */
  record: ['ready', 'ready', 'late'],
  /** An app that borrows uses the admin's password file, and an uploaded certificate that another app owns. */
  uploads: ['own', 'own', 'borrowed'],
  subdomains: ['none', 'listed', 'wildcard'],
  cache: ['none', 'none', 'default', 'lifetime', 'ignoring', 'trusting'],
  framework: ['plain', 'next', 'express', 'django', 'careless'],
  login: ['none', 'none', 'none', 'basic', 'basic', 'forward'],
  affinity: ['none', 'cookie'],
  discovery: ['none', 'none', 'none', 'all', 'all', 'some'],
  check: ['guess', 'path', 'path', 'none'],
  filter: ['none', 'compress', 'cors', 'deny', 'error-page', 'rate-limit', 'concurrency-limit', 'rewrite-response'],
  servers: ['own', 'own', 'own', 'own', 'shared'],
  connections: ['short', 'sockets', 'streams'],
  audience: ['crowd', 'crowd', 'office', 'readers'],
  traffic: ['quiet', 'quiet', 'busy'],
  robots: ['none', 'monitor', 'scanner', 'bot'],
  twin: ['none', 'none', 'none', 'none', 'plain'],
} as const;

export type Feature = keyof typeof FEATURES;
export type Features = { readonly [Name in Feature]: (typeof FEATURES)[Name][number] };

export const SIMPLEST = Object.fromEntries(
  Object.entries(FEATURES).map(([name, [first]]) => [name, first]),
) as Features;

/** Who visits a site. `everybody` is what its features say, and a step may send one of the others instead. */
export type Crowd = 'everybody' | 'nobody' | People | Exclude<Features['robots'], 'none'>;
/** Fans read the popular pages, and window shoppers sometimes open the cart too. Colleagues share one address, and read a wiki. */
export type People = 'fans' | 'window shoppers' | 'buyers' | 'colleagues';

interface StepKind {
  /** About how long the step takes. */
  readonly seconds: number;
  readonly weight?: number;
  /** It is added to the weight, and depends on the app. */
  readonly moreWeight?: (features: Features) => number;
  /** One value of each list is drawn. */
  readonly options?: readonly (readonly string[])[];
  /** Further values for the first and the last list, which make sense only for some apps. */
  readonly more?: (features: Features) => readonly string[];
  readonly moreLast?: (features: Features) => readonly string[];
  readonly needs?: (features: Features) => boolean;
}

const settings = (...names: Feature[]): string[] =>
  names.flatMap((name) => [...new Set(FEATURES[name])].map((value) => `${name}=${value}`));

/** `label` changes only a header that visitors see. */
const EDITS = [...settings('subdomains', 'cache', 'login'), 'filter=deny', 'label=new'];
const CERTIFICATE_EDITS = {
  none: [],
  ordered: [
    'certificate=uploaded',
    ...settings('subdomains', 'subdomains'),
    ...Array<string>(4).fill('ca=staging'),
    'ca=default',
  ],
  uploaded: ['certificate=ordered'],
};
const certificateEdits = ({ certificate }: Features): readonly string[] => CERTIFICATE_EDITS[certificate];
const times = (count: number, value: string): string[] => Array<string>(count).fill(value);
/** A cache stores little behind a login. */
const isCached = ({ cache, login }: Features): boolean => cache !== 'none' && login === 'none';
const WAYS_BACK = ['rollback', 'revert'];
const FLAWS = ['errors', 'cart', 'slow', 'files'];
const NIGHT_ROBOTS = ['monitor', 'scanner', 'bot', 'bot', 'bot'];

/** What the team of an app does, and what happens to its servers. */
export const APP_STEPS = {
  create: { seconds: 5, weight: 0 },
  edit: { seconds: 5, weight: 3, options: [EDITS], more: certificateEdits },
  'edit and undo': { seconds: 10, weight: 3, options: [EDITS, WAYS_BACK], more: certificateEdits },
  mistake: {
    seconds: 40,
    weight: 5,
    moreWeight: (features) => (isCached(features) ? 5 : 0),
    options: [['port', 'tls'], ['unguarded', 'guarded', 'guarded'], WAYS_BACK, ['everybody']],
    more: (features) => [
      ...(features.certificate === 'ordered' ? times(2, 'dns-key') : []),
      ...(isCached(features) ? times(4, 'unchecked port') : []),
    ],
    moreLast: (features) => (isCached(features) ? times(4, 'fans') : []),
  },
  purge: { seconds: 3, options: [['host', 'prefix']], weight: 2, needs: ({ cache }) => cache !== 'none' },
  close: { seconds: 3 },
  reopen: { seconds: 3, weight: 0 },
  'hand over': { seconds: 8, weight: 2, needs: ({ owner }) => owner !== 'admin' },
  delete: { seconds: 3 },
  'change password': { seconds: 3, weight: 2, needs: ({ login }) => login === 'basic' },
  renew: { seconds: 5, needs: ({ certificate }) => certificate !== 'none' },
  drain: {
    seconds: 12,
    weight: 3,
    options: [['maintenance', 'weight']],
    more: ({ affinity, audience }) =>
      affinity === 'cookie' && audience !== 'readers' ? Array<string>(4).fill('sessions') : [],
    needs: ({ servers }) => servers === 'own',
  },
  scale: { seconds: 15, weight: 3, options: [['add', 'replace']], needs: ({ servers }) => servers === 'own' },
  deploy: { seconds: 50, weight: 4 },
  'deploy broken': {
    seconds: 100,
    weight: 5,
    options: [FLAWS],
    more: ({ connections }) => (connections === 'sockets' ? ['sockets', 'sockets'] : []),
  },
  shift: { seconds: 40, weight: 2, options: [['sound', 'sound', ...FLAWS], WAYS_BACK] },
  outage: {
    seconds: 110,
    weight: 14,
    // The fault, who stays once it is announced, and who visits until then.
    options: [
      ['errors', 'errors', 'errors', 'dead', 'dead', 'hang', 'cart'],
      ['everybody', 'nobody', 'colleagues', 'monitor', 'monitor', ...times(4, 'scanner')],
      ['everybody', 'colleagues'],
    ],
    more: ({ certificate }) => (certificate === 'uploaded' ? times(7, 'certificate') : []),
    moreLast: (features) => (isCached(features) ? times(3, 'window shoppers') : []),
  },
  'lose a server': { seconds: 20 },
  night: { seconds: 70, options: [NIGHT_ROBOTS] },
  surge: { seconds: 70, weight: 2, needs: ({ twin, login }) => twin !== 'none' && login === 'none' },
} as const satisfies Record<string, StepKind>;

/** These happen while the teams work. */
export const NODE_STEPS = {
  restart: { seconds: 15 },
  kill: { seconds: 20 },
  replace: { seconds: 25 },
  transfer: { seconds: 3 },
  drain: { seconds: 10 },
  // It takes less time, but is the only step of its act.
  'restart all': { seconds: 60, weight: 2 },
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
  'change the shared password': { seconds: 3, weight: 2 },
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

interface Budget {
  readonly seconds: number;
  /** Commands cost most of the CPU time, so their number is limited too. */
  readonly maxCount: number;
}

const APPS_COUNT = 20;
const LONG_WORK: Budget = { seconds: 120, maxCount: 3 };
const SHORT_WORK: Budget = { seconds: 22, maxCount: 2 };
const MEANWHILE: Budget = { seconds: 5, maxCount: 1 };
const ADMIN_WORK: Budget = { seconds: 40, maxCount: 4 };
const [LATE_APP_RATIO, UPGRADE_RATIO, MEANWHILE_RATIO, ASLEEP_RATIO] = [0.1, 0.2, 0.25, 0.25];
const QUICK_SECONDS = 10;
export const CREATE: AppStep = { name: 'create', options: [] };

export const describeStep = ({ name, options }: Step): string =>
  options.length === 0 ? name : `${name} (${options.join(', ')})`;

function drawStep<Name extends string>(
  random: SeededRandom,
  kinds: Readonly<Record<Name, StepKind>>,
  [minSeconds, maxSeconds]: readonly [number, number],
  features: Features | null,
): Step<Name> | null {
  const fits = ({ seconds, needs }: StepKind): boolean =>
    seconds >= minSeconds && seconds <= maxSeconds && (features === null || (needs?.(features) ?? true));
  const names = (Object.keys(kinds) as Name[]).filter((name) => fits(kinds[name]));
  const weightOf = ({ weight = 1, moreWeight }: StepKind): number =>
    weight + ((features && moreWeight?.(features)) ?? 0);
  const lots = names.flatMap((name) => Array.from({ length: weightOf(kinds[name]) }, () => name));
  if (lots.length === 0) return null;
  const name = random.pick(lots);
  const { options = [], more, moreLast } = kinds[name];
  const lists = options.map((values) => [...values]);
  if (features !== null) {
    lists[0]?.push(...(more?.(features) ?? []));
    lists.at(-1)?.push(...(moreLast?.(features) ?? []));
  }
  return { name, options: lists.map((values) => random.pick(values)) };
}

/** Draws steps that fit into the budget. A team's first one takes at least a third of the time. */
function drawSteps<Name extends string>(
  random: SeededRandom,
  kinds: Readonly<Record<Name, StepKind>>,
  { seconds, maxCount }: Budget,
  features: Features | null = null,
): Step<Name>[] {
  const steps: Step<Name>[] = [];
  let leftSeconds = seconds;
  while (steps.length < maxCount) {
    const minSeconds = steps.length === 0 && features !== null ? seconds / 3 : 0;
    const step = drawStep(random, kinds, [minSeconds, leftSeconds], features);
    if (step === null) break;
    steps.splice(random.integer(0, steps.length), 0, step);
    leftSeconds -= kinds[step.name].seconds;
  }
  return steps;
}

/** A team does not leave its app closed or deleted for long, because most other steps would then show nothing. */
function withRecovery(steps: readonly AppStep[]): AppStep[] {
  const reopen: AppStep = { name: 'reopen', options: [] };
  return [CREATE, ...steps].flatMap((step, at, all): AppStep[] => {
    const previous = all[at - 1]?.name;
    if (previous === 'delete') return [CREATE, step];
    if (previous !== 'close' && at !== 1) return [step];
    return APP_STEPS[step.name].seconds <= QUICK_SECONDS ? [step, reopen] : [reopen, step];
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
  const work = (budget: Budget): Act => {
    const nodes = drawSteps(random, NODE_STEPS, { ...budget, seconds: budget.seconds / 2 });
    // The admin restarts all nodes at a time when some of the sites have no visitors.
    const isNight = nodes.some(({ name }) => name === 'restart all');
    const stepsOf = (features: Features): AppStep[] =>
      isNight && random.chance(ASLEEP_RATIO)
        ? [{ name: 'night', options: [random.pick(NIGHT_ROBOTS)] }]
        : drawSteps(random, APP_STEPS, budget, features);
    return { admin: null, nodes, steps: apps.map((features) => withRecovery(stepsOf(features))) };
  };
  const meanwhile = (features: Features): AppStep[] =>
    random.chance(MEANWHILE_RATIO) ? drawSteps(random, APP_STEPS, MEANWHILE, features) : [];
  const adminActs = drawSteps(random, ADMIN_STEPS, ADMIN_WORK).map(
    (admin): Act => ({ admin, nodes: [], steps: apps.map(meanwhile) }),
  );
  const upgrade: Act = { admin: { name: 'upgrade', options: [] }, nodes: [], steps: apps.map(() => []) };
  const acts = [
    { admin: null, nodes: [], steps: isLate.map((late) => (late ? [] : [CREATE])) },
    ...(random.chance(UPGRADE_RATIO) ? [upgrade] : []),
    work(LONG_WORK),
    ...adminActs,
    work(SHORT_WORK),
  ];
  return { seed, apps, acts };
}
