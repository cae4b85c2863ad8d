/** Plays the steps of one app, together with its twin and with the other team's app on its servers. */
import type { SeededRandom } from '../harness/random.ts';
import { nameOf } from './app-file.ts';
import type { Company } from './company.ts';
import * as file from './file-steps.ts';
import * as incident from './incident-steps.ts';
import * as release from './release-steps.ts';
import type { Intent, Violation } from './rules.ts';
import { Broken, Site } from './site.ts';
import { type AppStep, CREATE, describeStep, type Features, SIMPLEST, type Step } from './story.ts';
import { Visitors } from './visitors.ts';

/** A site may lose this much more of its requests than its twin. */
const NOISE_RATIO = 0.1;

/** A step returns true if a fault has gone unnoticed, or the share of failed requests. */
type Play = (site: Site, options: readonly string[], visitors: Visitors) => Promise<boolean | number | void>;

const isOpen = ({ isDeleted, isClosed }: Intent): boolean => !isDeleted && !isClosed;
const exists = ({ isDeleted }: Intent): boolean => !isDeleted;
/** If DNS lists only some of the servers, the team cannot know which of them the pool has. */
const knowsServers = (intent: Intent): boolean => isOpen(intent) && intent.spec.discovery !== 'some';

/** A step that makes no sense in the app's state is skipped, so any part of a story is a story too. */
const PLAYS: Readonly<Record<AppStep['name'], readonly [isPossible: (intent: Intent) => boolean, play: Play]>> = {
  create: [({ isDeleted }) => isDeleted, file.create],
  edit: [exists, file.edit],
  'edit and undo': [exists, file.editAndUndo],
  mistake: [isOpen, file.mistake],
  purge: [exists, file.purge],
  close: [isOpen, (site) => file.setClosed(site, true)],
  reopen: [({ isClosed }) => isClosed, (site) => file.setClosed(site, false)],
  'hand over': [exists, file.handOver],
  delete: [exists, file.remove],
  'change password': [(intent) => exists(intent) && intent.spec.login === 'basic', file.changePassword],
  renew: [(intent) => exists(intent) && intent.spec.certificate !== 'none', file.renew],
  drain: [knowsServers, release.drain],
  scale: [knowsServers, release.scale],
  deploy: [knowsServers, release.deploy],
  'deploy broken': [knowsServers, release.deployBroken],
  shift: [isOpen, release.shift],
  outage: [isOpen, incident.outage],
  'lose a server': [knowsServers, incident.loseServer],
  night: [isOpen, incident.night],
  surge: [isOpen, (site, _, visitors) => incident.surge(site, visitors)],
};

export interface Witness {
  readonly onStep: (name: string, features: Features) => void;
  /** Returns true if the fault is a known one. */
  readonly onViolation: (violation: Violation) => boolean;
}

export interface AppOptions {
  /** The position in the story, and a number that no other app of the season has. */
  readonly position: number;
  readonly number: number;
  readonly witness: Witness;
  readonly features: Features;
  readonly random: SeededRandom;
  /** The token of the team that has several apps. */
  readonly teamToken: string;
}

export class App {
  readonly site: Site;
  readonly twin: Site | null;
  /** The steps that the app has begun. */
  readonly played: Step[] = [];
  hasEnded = false;
  act = 0;
  /** The admin's step, while its effects are judged. */
  adminStep: Step | null = null;
  readonly #options: AppOptions;
  readonly #visitors = new Map<Site, Visitors>();

  constructor(company: Company, options: AppOptions) {
    const { number, features, random, teamToken } = options;
    this.#options = options;
    const log: string[] = [];
    const open = (suffix: string, own: Features, more: { host?: Site; isPlain?: boolean } = {}): Site => {
      const name = `${nameOf(own, number)}${suffix}`;
      const onBroken = (broken: Broken): void => {
        // A known fault that only a visitor has met leaves the app as it was, so the story can go on.
        if (!this.#report(more.host === undefined ? broken : new Broken('isolated', broken.message))) this.#end();
      };
      const site = new Site(company, { name, features: own, log, onBroken, ...more });
      if (own.owner === 'team') site.token = teamToken;
      this.#visitors.set(site, new Visitors(site, random.fork(), more.host && 'order'));
      return site;
    };
    this.site = open('a', features);
    const { twin, servers } = features;
    this.twin = twin === 'none' ? null : open('t', { ...features, cache: 'none' }, { isPlain: true });
    if (servers === 'shared')
      this.site.guest = open('g', { ...SIMPLEST, owner: 'pipeline', traffic: 'busy' }, { host: this.site });
  }

  get sites(): Site[] {
    return [...this.#visitors.keys()];
  }

  set onlyRead(onlyRead: boolean) {
    for (const visitors of this.#visitors.values()) visitors.onlyRead = onlyRead;
  }

  async play(step: AppStep): Promise<void> {
    const [isPossible, play] = PLAYS[step.name];
    if (this.hasEnded || !isPossible(this.site.intent)) return;
    this.played.push(step);
    this.#options.witness.onStep(step.name, this.site.spec);
    this.site.note(`step: ${describeStep(step)}`);
    await this.attempt(async () => {
      const playOn = (site: Site, options = step.options) => play(site, options, this.#visitors.get(site)!);
      const forTwin = step.options.map((option) => (option.startsWith('cache=') ? 'label=new' : option));
      const [own, twins] = await Promise.all([playOn(this.site), this.twin && playOn(this.twin, forTwin)]);
      if (step.name === 'outage' && own === true && twins === false)
        throw new Broken('transparent', 'only the twin without a cache and with a plain pool shows the fault');
      if (typeof own === 'number' && typeof twins === 'number' && own > twins + NOISE_RATIO)
        throw new Broken(
          'transparent',
          `${Math.round(100 * own)} % of the requests fail, and ${Math.round(100 * twins)} % at the twin`,
        );
    });
  }

  /** Runs an action whose violations belong to this app. */
  async attempt(action: () => Promise<unknown>): Promise<void> {
    try {
      if (!this.hasEnded) await action();
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
      this.#report(error);
      this.#end();
    }
  }

  /** Returns true if the fault is a known one. */
  #report({ rule, message: text }: Broken): boolean {
    if (this.hasEnded) return false;
    const { position, features, witness } = this.#options;
    const app = { position, features, spec: this.site.spec, steps: [...this.played] };
    const step = this.adminStep ?? this.played.at(-1) ?? CREATE;
    return witness.onViolation({ rule, text, step, act: this.act, app, log: [...this.site.log] });
  }

  /** After a violation, nobody knows what the app should do. */
  #end(): void {
    this.hasEnded = true;
    this.stopVisitors();
    for (const site of this.sites) site.isBroken = true;
  }

  [Symbol.dispose](): void {
    this.#end();
    for (const site of this.sites) site.stopServers();
  }

  stopVisitors(): void {
    for (const visitors of this.#visitors.values()) visitors.stop();
  }
}
