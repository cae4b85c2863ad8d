/** Probes a server before and after its command, while it gets no clients. */
import { isHealthy } from '@flotilla/shared';
import { remark } from '../../../output/index.ts';
import { inChunks, pages, Prober } from '../../../releases/index.ts';
import { Deadline, NotYet, waitFor } from '../../../wait.ts';
import type { DeployContext } from './context.ts';
import type { Inventory } from './inventory.ts';
import { addressOf, type Backend, hasFailed, isServing, targetOf } from './servers.ts';
import { StartLimit, type Symptom } from './start-limit.ts';
import type { Member, Turn } from './turn.ts';

export const POLL_MS = 500;
const SERVER_PAGES_MAX_COUNT = 24;
const OLD_SERVERS_COUNT = 2;
/** A wrong response counts only after this many in a row and this time, because some servers send 404 while they load. */
const WRONG_MIN_COUNT = 3;
const WRONG_MIN_MS = 4_000;

/** Why a server must not get clients. */
export interface Objection {
  readonly isTimeout: boolean;
  /** Set if it has failed a test that the user has declared, which the previous release may fail too. */
  readonly test?: string;
  readonly evidence: readonly string[];
  /** The values of `--accept` that would allow it. */
  readonly acceptable: readonly string[];
}

export class WrongResponses {
  #count = 0;
  readonly #grace = new Deadline(WRONG_MIN_MS);

  /** Notes whether a round has had one. Returns true once they have lasted too long for a server that is loading. */
  haveLasted(isWrong: boolean): boolean {
    this.#count = isWrong ? this.#count + 1 : 0;
    if (this.#count === 1) this.#grace.restart(WRONG_MIN_MS);
    return this.#count >= WRONG_MIN_COUNT && this.#grace.hasPassed;
  }
}

interface FailedCheck {
  readonly text: string;
  readonly symptom?: Symptom | undefined;
}

interface Question {
  readonly member: Member;
  readonly page: pages.Page;
  isSettled: boolean;
  /** The old servers have failed the page as well in the previous round. */
  wasShared: boolean;
  worse?: { readonly text: string; readonly mayBeLoading: boolean; readonly acceptable: readonly string[] };
}

export class Examiner {
  readonly #context: DeployContext;
  readonly #inventory: Inventory;
  readonly #prober: Prober;
  readonly #unproven: Set<string>;
  /** The addresses of the servers that may have another release than the previous one. */
  readonly #touched: ReadonlySet<string>;
  readonly #pages = new Map<string, pages.Page[]>();
  #routing: Promise<pages.Routing> | undefined;
  #hasProbed = false;

  constructor(context: DeployContext, inventory: Inventory, touched: ReadonlySet<string>, unproven: Set<string>) {
    this.#context = context;
    this.#inventory = inventory;
    this.#prober = new Prober(context.client);
    this.#touched = touched;
    this.#unproven = unproven;
  }

  /** Whether a node can tell why this backend fails its check. */
  async canCheck(backend: Backend): Promise<boolean> {
    return (await this.#prober.check(backend, this.#inventory.pool(backend.pool))) !== null;
  }

  /**
   * A pool that fails open may have a check whose page takes longer than its timeout. If that is so with the previous
   * release, the same timeout says nothing about the new one.
   */
  async tolerateSlowCheck(pool: string): Promise<void> {
    const config = this.#inventory.pool(pool);
    const { protocol, host, path, timeoutMs } = config.health;
    const old = this.#inventory
      .of(pool)
      .filter(({ state }) => state === 'enabled')
      .slice(0, OLD_SERVERS_COUNT);
    if (!config.failOpen || protocol !== 'http' || old[0] === undefined) return;
    const timeout = `no response within ${timeoutMs} ms`;
    const checks = await Promise.all(old.map((backend) => this.#prober.check(backend, config)));
    if (!checks.every((check) => check?.detail === timeout)) return;
    const page = await this.#prober.page(old[0], { scheme: 'http', host, path });
    if (page === null || page.grades.status < pages.GRADES.refused) return;
    this.#inventory.tolerate(pool, timeout);
    this.#unproven.add(`the check of pool ${pool} times out with both releases; raise its health.timeoutMs`);
  }

  /** Records the pages of the previous release. If the server may have another one, they come from its record. */
  async recordBaseline(turn: Turn): Promise<void> {
    if (turn.isSuspect) return;
    await inChunks(await this.#questions(turn), async ({ member, page }) => {
      this.#context.checkpoint();
      const { backend, grades } = member;
      const isDown = backend.verdict === 'down';
      const result = isDown ? { grades: pages.failedWith(pages.GRADES.error) } : await this.#prober.page(backend, page);
      if (result !== null) pages.rememberGrades(grades, page, result.grades);
    });
  }

  /** Waits until the server passes its checks, and no page is worse. Returns null then. */
  async examine(turn: Turn, deadline: Deadline, checkpoint: () => void): Promise<Objection | null> {
    let questions: Question[] = [];
    let address = '';
    const wrong = new WrongResponses();
    const startLimit = this.#context.options.hasOwnTimeout === true ? null : new StartLimit();
    const objection = (isTimeout: boolean, reason: string): Objection => {
      const worse = questions.filter((question) => question.worse !== undefined);
      const evidence = worse.flatMap((question) => question.worse?.text ?? []);
      const acceptable = worse.flatMap(({ worse: how }) =>
        how === undefined || how.mayBeLoading ? [] : how.acceptable,
      );
      return { isTimeout, evidence: worse.length > 0 ? evidence : [reason], acceptable: [...new Set(acceptable)] };
    };
    const round = async (): Promise<Objection | null | NotYet> => {
      checkpoint();
      for (const question of questions) delete question.worse;
      if (!(await turn.follow())) return new NotYet('it has left the pool; waiting for its replacement');
      if (address !== addressOf(turn.server)) questions = await this.#questions(turn);
      address = addressOf(turn.server);
      const checks = await Promise.all(turn.present.map((member) => this.#check(member, turn)));
      const failed = checks.find((check) => check !== null);
      const overdue = startLimit?.judge(failed?.symptom, performance.now());
      if (failed !== undefined)
        return overdue ? objection(false, `${failed.text}; ${overdue}`) : new NotYet(failed.text);
      const open = questions.filter(
        ({ member, isSettled }) =>
          !isSettled && (member.passesCheck || member.isCheckTolerated) && turn.present.includes(member),
      );
      await inChunks(open, (question) => this.#ask(question));
      const [pending] = open.filter(({ isSettled }) => !isSettled);
      if (pending === undefined) return null;
      if (wrong.haveLasted(open.some(({ worse }) => worse?.mayBeLoading === false))) return objection(false, '');
      return new NotYet(pending.worse?.text ?? `repeating GET ${pages.pageText(pending.page)}`);
    };
    return waitFor<Objection | null>(round, {
      everyMs: POLL_MS,
      deadline,
      onProgress: ({ reason }) => remark(`  ${targetOf(turn.server)}: ${reason}`),
      onTimeout: ({ reason }) => objection(true, reason),
    });
  }

  async #questions(turn: Turn): Promise<Question[]> {
    const { pool: own, options } = this.#context;
    if (options.probe === false) {
      this.#unproven.add('no page was requested, because of --no-probe');
      return [];
    }
    const routing = await (this.#routing ??= this.#inventory.routing());
    const named = options.probe ?? [];
    const all = turn.present.flatMap((member) => {
      const { pool } = member.backend;
      const list = this.#pages.getOrInsertComputed(pool, () => {
        const found = pages.pagesOf(pool, routing, pool === own ? named : []);
        if (found.length === 0) this.#unproven.add(`pool ${pool} has no route with a page to request; see --probe`);
        return found;
      });
      return list.map((page) => ({ member, page, isSettled: false, wasShared: false }));
    });
    if (all.length > SERVER_PAGES_MAX_COUNT)
      this.#unproven.add(`only ${SERVER_PAGES_MAX_COUNT} of ${all.length} pages were requested`);
    return all.slice(0, SERVER_PAGES_MAX_COUNT);
  }

  /** Returns why the server has to wait for a check, or null. */
  async #check(member: Member, turn: Turn): Promise<FailedCheck | null> {
    const { backend, before } = member;
    const pool = this.#inventory.pool(backend.pool);
    const { health } = pool;
    member.passesCheck = true;
    if (health.protocol === 'none') return null;
    const others = this.#inventory.of(pool.name).filter((each) => each.state === 'enabled' && each.id !== backend.id);
    const isDownEverywhere = others.length > 0 && others.every(hasFailed);
    const isRequired = backend === turn.server || (isHealthy(before.verdict) && !isDownEverywhere);
    const probe = await this.#prober.check(backend, pool);
    if (probe !== null) {
      this.#hasProbed = true;
      member.passesCheck = probe.ok;
      member.isCheckTolerated = this.#inventory.isTolerated(pool.name, probe.detail);
      if (probe.ok || member.isCheckTolerated || probe.failure === 'other-role' || !isRequired) return null;
      const text = `the check of pool ${pool.name} fails (${probe.detail})`;
      if (probe.detail === 'connection refused') return { text, symptom: 'closed port' };
      return { text, symptom: pages.isCrash(probe.status) ? 'server error' : undefined };
    }
    if (this.#hasProbed) return { text: 'its address is not confirmed yet' };
    member.passesCheck = isRequired;
    return null;
  }

  async #ask(question: Question): Promise<void> {
    const { member, page } = question;
    const { pool } = member.backend;
    const request = `GET ${pages.pageText(page)} in pool ${pool}`;
    const now = await this.#prober.page(member.backend, page);
    if (now === null) this.#unproven.add(`${request} was not sent: ${this.#prober.refusal}`);
    question.isSettled = now === null || pages.isPerfect(now.grades);
    if (now === null || question.isSettled) return;
    const old = await this.#askOldServers(pool, page);
    const before = pages.recallGrades(member.grades, page);
    const verdict = pages.comparePage(
      now.grades,
      before,
      old.map(({ grades }) => grades),
    );
    const { accept = [] } = this.#context.options;
    const isAccepted = pages.isAccepted(page, accept);
    const lost = pages.unacceptedLosses(now, accept);
    if (!isAccepted && verdict !== 'worse' && lost.length > 0) {
      question.worse = { text: `${request} gets ${now.text}`, mayBeLoading: false, acceptable: lost };
      return;
    }
    question.isSettled = isAccepted || verdict === 'no-worse' || (verdict === 'shared' && question.wasShared);
    question.wasShared = verdict === 'shared';
    if (question.isSettled) {
      if (!isAccepted && pages.isBroken(now.grades))
        this.#unproven.add(`${request} gets ${now.text}, but the previous release was no better`);
      // A page that never responds would delay every further server.
      const rest = this.#pages.get(pool)?.filter((each) => each !== page) ?? [];
      if (now.grades.status === pages.GRADES.none && before.status === pages.GRADES.none) this.#pages.set(pool, rest);
    } else if (verdict === 'worse') {
      const best = old.find(({ grades }) => pages.comparePage(now.grades, grades, []) === 'worse');
      const reference =
        best === undefined ? 'the previous release did better' : `${best.id} responds with ${best.text}`;
      question.worse = {
        text: `${request} gets ${now.text}; ${reference}`,
        mayBeLoading: now.mayBeLoading === true,
        acceptable: [page.path],
      };
    }
  }

  async #askOldServers(pool: string, page: pages.Page) {
    const old = this.#inventory.of(pool).filter((each) => isServing(each) && !this.#touched.has(addressOf(each)));
    const results = old.slice(0, OLD_SERVERS_COUNT).map(async (backend) => {
      const result = await this.#prober.page(backend, page);
      return result === null ? [] : [{ ...result, id: backend.id }];
    });
    return (await Promise.all(results)).flat();
  }
}
