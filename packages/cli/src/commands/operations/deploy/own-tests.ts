/** Runs what the user has declared against a server that gets no clients yet: the probes of apps, and then `--check`. */
import { remark } from '../../../output/index.ts';
import { judgeProbes, Prober, type ProbeVerdict } from '../../../releases/index.ts';
import { type Deadline, NotYet, waitFor } from '../../../wait.ts';
import type { DeployContext } from './context.ts';
import { type Objection, POLL_MS, WrongResponses } from './examiner.ts';
import { environmentOf, targetOf } from './servers.ts';
import type { Turn } from './turn.ts';

export class OwnTests {
  readonly #context: DeployContext;
  readonly #prober: Prober;
  readonly #unproven: Set<string>;
  /** The tests that all servers so far have passed. Null before the first. */
  #passed: readonly string[] | null = null;

  constructor(context: DeployContext, unproven: Set<string>) {
    this.#context = context;
    this.#prober = new Prober(context.client);
    this.#unproven = unproven;
  }

  /** Says what has proven the release on every server, or is null if nothing has. */
  get proof(): string | null {
    return this.#passed?.length ? `${this.#passed.join(' and ')} passed on each server` : null;
  }

  /** Returns null if the server may get clients. */
  async run(turn: Turn, deadline: Deadline, checkpoint: () => void): Promise<Objection | null> {
    const { options, runCommand } = this.#context;
    const passed: string[] = [];
    if (options.probe !== false) {
      const result = await this.#awaitProbes(turn, deadline, checkpoint);
      if (typeof result !== 'boolean') return result;
      if (result) passed.push('the probes');
    }
    if (options.check !== undefined) {
      const code = await runCommand(environmentOf(turn.server), () => undefined, ['/bin/sh', '-c', options.check]);
      const evidence = [`the command of --check exited with ${code} for ${targetOf(turn.server)}`];
      if (code !== 0) return { isTimeout: false, test: 'the check', evidence, acceptable: [] };
      passed.push('--check');
    }
    this.#passed = this.#passed?.filter((name) => passed.includes(name)) ?? passed;
    return null;
  }

  /** Unless one keeps failing, returns whether they have proven the server. */
  #awaitProbes(turn: Turn, deadline: Deadline, checkpoint: () => void): Promise<Objection | boolean> {
    const wrong = new WrongResponses();
    let failed: ProbeVerdict['failed'] = [];
    const objection = (isTimeout: boolean): Objection => ({
      isTimeout,
      test: 'the probes',
      evidence: failed.map(({ text }) => text),
      acceptable: failed.flatMap(({ path, mayBeLoading }) => (mayBeLoading ? [] : path)),
    });
    const round = async (): Promise<Objection | boolean | NotYet> => {
      checkpoint();
      const verdicts = await this.#probe(turn);
      failed = verdicts.flatMap((verdict) => verdict.failed);
      if (wrong.haveLasted(failed.some(({ mayBeLoading }) => !mayBeLoading))) return objection(false);
      if (failed[0] !== undefined) return new NotYet(failed[0].text);
      for (const text of verdicts.flatMap(({ unproven }) => unproven)) this.#unproven.add(text);
      return verdicts.some(({ isProof }) => isProof);
    };
    return waitFor<Objection | boolean>(round, {
      everyMs: POLL_MS,
      deadline,
      onProgress: ({ reason }) => remark(`  ${reason}`),
      onTimeout: () => objection(true),
    });
  }

  /** A server in several pools is probed in each one that will use it. */
  #probe({ present }: Turn): Promise<ProbeVerdict[]> {
    const { accept = [] } = this.#context.options;
    const used = present.filter(({ passesCheck, isCheckTolerated }) => passesCheck || isCheckTolerated);
    return Promise.all(
      used.map(async ({ backend }) => judgeProbes(await this.#prober.appProbes(backend), targetOf(backend), accept)),
    );
  }
}
