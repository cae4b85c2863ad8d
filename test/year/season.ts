/** Plays one story on a new cluster of three nodes. */
import { SeededRandom } from '../harness/random.ts';
import { ADMIN_PLAYS } from './admin-steps.ts';
import { App, type Witness } from './app.ts';
import { pass } from './clock.ts';
import { Company, stamp } from './company.ts';
import { compareWithFreshCluster } from './fresh-cluster.ts';
import { notify } from './incident-steps.ts';
import { NODE_PLAYS } from './node-steps.ts';
import { type Problem, Services } from './services.ts';
import { Broken } from './site.ts';
import { type Act, type AppStep, CREATE, describeStep, type Step, type Story } from './story.ts';

const NODE_STEP_GAP_MAX_MS = 12_000;
const TEAM_GAP_MS = 500;
const ADMIN_LOG_MAX_COUNT = 8;
export const FINAL_STEP: Step = { name: 'apply the final files', options: [] };

export interface SeasonOptions extends Witness {
  /** The checkout under test, and the one from which an upgrade starts. */
  readonly code: string;
  readonly previousCode: string;
  readonly comparesWithFreshCluster: boolean;
  /** Whether a new app continues the story of one that has violated a rule. */
  readonly hasSuccessors: boolean;
  readonly progress: (text: string) => void;
}

class Season {
  /** The current app of each position, and all that there have been. */
  readonly #apps: App[] = [];
  readonly #allApps: App[] = [];
  readonly #company: Company;
  readonly #story: Story;
  readonly #options: SeasonOptions;
  readonly #random: SeededRandom;
  readonly #resources = new DisposableStack();
  #teamToken = '';
  #act = 0;
  #step: Step = CREATE;

  constructor(company: Company, story: Story, options: SeasonOptions) {
    this.#company = company;
    this.#story = story;
    this.#options = options;
    this.#random = new SeededRandom(story.seed);
    company.services.onMessage = ({ problems, ended }) => this.#deliver(problems, ended);
  }

  async play(): Promise<void> {
    const { acts, apps } = this.#story;
    const { progress, code } = this.#options;
    this.#teamToken = (await this.#company.createToken(['team-*'])).token;
    for (const position of apps.keys()) this.#openApp(position);
    for (const [number, act] of acts.entries()) {
      const { admin, nodes, steps } = act;
      this.#act = number;
      // The faults of the previous release are not those of the code under test.
      for (const app of this.#apps)
        Object.assign(app, { act: number, adminStep: admin, onlyRead: this.#company.code !== code });
      const what =
        admin === null ? `${steps.flat().length} steps of teams, ${nodes.length} of nodes` : describeStep(admin);
      progress(`act ${number + 1} of ${acts.length}: ${what}`);
      if (admin === null) await Promise.all([this.#playApps(act), this.#playNodes(nodes)]);
      else await this.#playAdmin(admin, act);
    }
    if (!this.#options.comparesWithFreshCluster) return;
    progress('the final files, also on a fresh cluster');
    for (const app of this.#apps) Object.assign(app, { act: acts.length, adminStep: FINAL_STEP });
    await compareWithFreshCluster(this.#company, this.#apps);
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }

  #openApp(position: number): App {
    const [story, number] = [this.#story, this.#allApps.length];
    const random = new SeededRandom(story.seed + number);
    const app = new App(this.#company, {
      position,
      number,
      features: story.apps[position]!,
      random,
      teamToken: this.#teamToken,
      witness: this.#options,
    });
    app.act = this.#act;
    this.#allApps.push((this.#apps[position] = this.#resources.use(app)));
    return app;
  }

  async #playApps({ admin, steps }: Act): Promise<void> {
    const playAll = async (own: readonly AppStep[], position: number): Promise<void> => {
      let app = this.#apps[position]!;
      app.adminStep = null;
      // If all teams began at once, their commands would overload the machine.
      if (admin === null && own.length > 0) await pass(position * TEAM_GAP_MS);
      for (const step of own) {
        // An app that cannot even be created gets another chance in the next act.
        const needsSuccessor = app.hasEnded && admin === null && (step === CREATE || app.played.length > 1);
        if (needsSuccessor && this.#options.hasSuccessors) await (app = this.#openApp(position)).play(CREATE);
        await app.play(step);
      }
      app.adminStep = admin;
    };
    await Promise.all(steps.map(playAll));
  }

  async #playNodes(steps: Act['nodes']): Promise<void> {
    for (const step of steps) {
      await pass(this.#random.integer(0, NODE_STEP_GAP_MAX_MS));
      const node = this.#random.pick(this.#company.cluster.nodes);
      this.#begin(step, 'node', node.id);
      await NODE_PLAYS[step.name](this.#company, node);
    }
  }

  async #playAdmin(step: NonNullable<Act['admin']>, act: Act): Promise<void> {
    const apps = this.#apps;
    this.#begin(step, 'admin');
    try {
      await ADMIN_PLAYS[step.name]({
        company: this.#company,
        apps,
        options: step.options,
        busy: apps.filter((_, at) => act.steps[at]?.length !== 0),
        meanwhile: () => this.#playApps(act),
        newCode: this.#options.code,
        resources: this.#resources,
      });
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
      this.#fail(error);
    }
  }

  /** Each app notes a step of the company, because that may be the cause of its violation. */
  #begin(step: Step, kind: 'node' | 'admin', subject: string = kind): void {
    this.#step = step;
    this.#company.admin.log.push(`${stamp()} # ${subject}: ${describeStep(step)}`);
    for (const { site, hasEnded } of this.#apps) {
      site.note(`${subject}: ${describeStep(step)}`);
      if (!hasEnded && !site.intent.isDeleted) this.#options.onStep(`${kind}: ${step.name}`, site.spec);
    }
  }

  #deliver(problems: readonly Problem[], ended: readonly Problem[]): void {
    const sites = this.#allApps.flatMap((app) => app.sites);
    for (const site of sites) {
      const isOwn = ({ subject }: Problem): boolean => subject.includes(site.name);
      notify(site, problems.filter(isOwn), ended.filter(isOwn));
    }
    for (const { code, subject, severity, summary } of problems) {
      const isOfApp = sites.some(({ name }) => subject.includes(name));
      if (!isOfApp && severity === 'critical')
        this.#fail(new Broken('truthful', `${code} ${subject} is critical, although visitors are served: ${summary}`));
    }
  }

  #fail({ rule, message: text }: Broken): void {
    const log = this.#company.admin.log.slice(-ADMIN_LOG_MAX_COUNT);
    this.#options.onViolation({ rule, text, step: this.#step, act: this.#act, app: null, log });
  }
}

export async function playSeason(story: Story, options: SeasonOptions): Promise<void> {
  using services = new Services();
  await services.start();
  const startsOld = story.acts.some(({ admin }) => admin?.name === 'upgrade');
  await using company = await Company.found(services, startsOld ? options.previousCode : options.code, 3);
  using season = new Season(company, story, options);
  await season.play();
}
