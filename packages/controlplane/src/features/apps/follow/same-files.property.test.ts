/** Any history of writes that ends with the same files gives the same configuration. */
import { FlotillaError } from '@flotilla/shared';
import { seeds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { servedCertificate } from '../../configuration/state/index.ts';
import { AppLog } from '../testing/app-log.ts';
import { certificateOf } from '../testing/samples.ts';
import { servedBy } from '../testing/served.ts';

const STEPS_COUNT = 25;
const CHOICES_MAX_COUNT = 1_000;
const DECIDED = { changeApps: '*', edits: 'overwrite' } as const;
/** The state machine orders nothing, so these are never contacted. */
const CAS = ['https://one.test/directory', 'https://two.test/directory'];
const HOSTS: Readonly<Record<string, readonly [string, ...string[]]>> = {
  shop: ['shop.example.com', 'example.com'],
  wiki: ['wiki.example.com', 'wiki.corp.test'],
  previews: ['*.example.com', 'main.example.com'],
  intranet: ['intranet.corp.test'],
};
const APPS = Object.keys(HOSTS);

const [bought, stored, corp, own] = await Promise.all([
  certificateOf('bought', '*.example.com'),
  certificateOf('stored', '*.example.com'),
  certificateOf('corp', '*.corp.test'),
  certificateOf('own', '*.example.com'),
]);

/** Draws from a sequence of numbers that depends only on the seed. */
class Choices {
  readonly #numbers: number[];

  constructor(seed: number) {
    this.#numbers = fc.sample(fc.noBias(fc.nat(9_999)), { seed, numRuns: CHOICES_MAX_COUNT });
  }

  chance = (ratio: number): boolean => this.#numbers.pop()! < ratio * 10_000;
  pick = <T>(items: readonly T[]): T => items[this.#numbers.pop()! % items.length]!;

  shuffle<T>(items: readonly T[]): T[] {
    const ranks = new Map(items.map((item) => [item, this.#numbers.pop()!]));
    return items.toSorted((a, b) => ranks.get(a)! - ranks.get(b)!);
  }
}

class Files {
  readonly #random: Choices;

  constructor(random: Choices) {
    this.#random = random;
  }

  #some<T>(items: readonly T[]): T[] {
    return items.filter(() => this.#random.chance(0.5));
  }

  cluster(): object {
    const directory = this.#random.pick(CAS);
    const offered = this.#some([bought, corp]);
    const listed = [...offered, ...this.#some([stored])].map(({ name }) => name);
    const rules = () => ({ deny: [this.#random.pick(['10.0.0.0/8', '172.16.0.0/12'])] });
    const secure = { name: 'secure', port: 443, protocol: 'https', tls: { certificates: listed }, ...rules() };
    const ordered = this.#random.chance(0.3) ? [{ name: 'all', acme: { directory, domains: ['*.example.com'] } }] : [];
    return {
      settings: { acme: { directory } },
      listeners: [
        ...this.#some([{ name: 'web', port: 80, protocol: 'http', ...rules() }]),
        ...(listed.length > 0 ? [secure] : []),
      ],
      certificates: [stored, ...offered, ...ordered],
    };
  }

  app(app: string): object {
    const [first, ...others] = HOSTS[app]!;
    const listing = first.endsWith('example.com') ? [{ certificates: [{ ...own, name: `${app}-own` }] }] : [];
    const acme = { acme: { directory: this.#random.pick(CAS) } };
    return {
      ...{ app, hosts: [first, ...this.#some(others)] },
      backends: [`10.0.${APPS.indexOf(app)}.${this.#random.pick([1, 2])}:80`],
      filters: this.#some([{ type: 'deny', when: { pathPrefix: '/admin' } }]),
      ...this.#random.pick([{}, {}, {}, { certificate: 'stored' }, { plainHttp: true }, acme, ...listing]),
    };
  }
}

const pendingOrders = ({ state }: AppLog): string[] =>
  [...state.certificates.entries()].flatMap(([name, { acme }]) =>
    acme && !servedCertificate(state, name) ? name : [],
  );

/** Lets the CA and the leader finish their work. */
function finish(log: AppLog): void {
  for (log.settle(); pendingOrders(log).length > 0; log.settle()) log.issue(pendingOrders(log)[0]!, own);
}

function playHistory(log: AppLog, random: Choices, steps: string[]): void {
  const files = new Files(random);
  for (let step = 0; step < STEPS_COUNT; step++) {
    const [app, order] = [random.pick(APPS), pendingOrders(log)[0]];
    const [file, cluster] = [files.app(app), files.cluster()];
    const [text, write] = random.pick<[unknown, () => unknown]>([
      [file, () => log.apply(file, DECIDED)],
      [file, () => log.apply(file, DECIDED)],
      [cluster, () => log.applyCluster(cluster, '*')],
      [`delete ${app}`, () => log.delete(app, DECIDED)],
      [`roll back ${app}`, () => log.rollBack(app, undefined, DECIDED)],
      [`issue ${order}`, () => order && log.issue(order, own)],
      ['settle', () => log.settle()],
      ['finish', () => finish(log)],
    ]);
    steps.push(textOf(text));
    try {
      write();
    } catch (error) {
      if (!(error instanceof FlotillaError) || error.code !== 'NOT_FOUND') throw error;
    }
  }
}

const textOf = (step: unknown): string =>
  JSON.stringify(step, (key, value: unknown) => (key.endsWith('Pem') ? undefined : value));

it.for(seeds({ few: 12, many: 1_000, kept: [255_317_913, 836_628_794] }))(
  'serves what a new cluster with the same files serves, with seed %i',
  (seed) => {
    const random = new Choices(seed);
    const files = new Files(random);
    const [used, fresh, steps] = [new AppLog(), new AppLog(), [] as string[]];
    const [first, cluster, apps] = [files.cluster(), files.cluster(), APPS.map((app) => files.app(app))];
    fresh.applyCluster(cluster);
    fresh.apply(apps);
    finish(fresh);
    try {
      steps.push(textOf(first));
      used.applyCluster(first);
      playHistory(used, random, steps);
      for (const file of random.shuffle([cluster, ...apps])) {
        steps.push(textOf(file));
        if (file === cluster) used.applyCluster(file, '*');
        else used.apply(file, DECIDED);
      }
      finish(used);
      expect(servedBy(used.state)).toEqual(servedBy(fresh.state));
      // If the cluster offers none, the default is the certificate of whichever app came first.
      const defaultOf = ({ state }: AppLog) => state.listeners.get('secure')?.tls?.certificates[0];
      expect(defaultOf(used), 'the default certificate').toBe(defaultOf(fresh));
      expect([used.apply(apps).changed, used.applyCluster(cluster).changed], 'a further apply').toEqual([false, false]);
    } catch (error) {
      (error as Error).message += `\n${steps.join('\n')}\n${textOf((error as FlotillaError).details)}`;
      throw error;
    }
  },
);
