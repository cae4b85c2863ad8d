/** The steps of a rolling deployment: take servers out of service, run the command, and continue only if they are no worse. */
import { errorText, onlyOnePasses, sharedServerError } from '@flotilla/shared';
import { ACCEPTABLE, encodeServedPaths } from '@flotilla/shared/releases';
import { FLOTILLA } from '../../../invocation.ts';
import { remark, warn } from '../../../output/index.ts';
import { Deadline } from '../../../wait.ts';
import { BackendControl } from '../backend-state.ts';
import { storedReason } from '../../../releases/index.ts';
import { type DeployContext, failure, Rejection, settleAll } from './context.ts';
import { drain, shortageText } from './drain.ts';
import { Examiner } from './examiner.ts';
import { readHistory } from './history.ts';
import { Inventory } from './inventory.ts';
import type { Ledger } from './ledger.ts';
import type { Outcome } from './ledger-types.ts';
import { recoverLeftovers } from './leftovers.ts';
import { OwnTests } from './own-tests.ts';
import { rejectForProbes, rejectForTraffic } from './rejection.ts';
import { showResult } from './result.ts';
import * as servers from './servers.ts';
import { addressOf, type Backend, targetOf } from './servers.ts';
import { describeMoves } from './standby.ts';
import { TrafficWatch } from './traffic-watch.ts';
import { Turn, unlessGone } from './turn.ts';
import { Objected, type Run, showServerStep, update } from './update.ts';

const SINGLE_SERVER_ADVICE =
  'Add a second server, or accept an outage with --min-in-service 0: requests then fail until the server is back, and a broken release stays until you deploy again.';

const selected = ({ pool, options: { only } }: DeployContext, inventory: Inventory): Backend[] =>
  inventory.of(pool).filter(({ id }) => only?.includes(id) ?? true);

export class Deployment {
  readonly #run: Run;
  /** It has no checkpoint, so that a turn can restore states after a signal. */
  readonly #cleanup: BackendControl;
  readonly #turns: Turn[] = [];
  /** The turns whose servers have returned to service. */
  readonly #deployed: Turn[] = [];
  /** The IDs of the skipped servers, by their address. */
  readonly #skipped = new Map<string, string>();
  readonly #unproven = new Set<string>();
  readonly #warnings = new Set<string>();

  /** Locks the pools, records the start, deploys, and records how that has ended. */
  static async run(context: DeployContext): Promise<void> {
    const inventory = new Inventory(context);
    const { pool, options, lock, openLedger } = context;
    await inventory.read();
    const unknown = options.only?.find((id) => !inventory.of(pool).some((backend) => backend.id === id));
    if (unknown !== undefined) throw failure(`there is no backend ${pool}/${unknown}`);
    // The API refuses each of these when its turn comes, but the servers before it would then have another release.
    const shared = selected(context, inventory).filter(
      ({ isShared, state, weight }) => isShared && weight > 0 && (state === 'enabled' || options.only !== undefined),
    );
    if (shared.length > 0) throw sharedServerError(shared.map(targetOf));
    const pools = [...new Set([...servers.poolsOf(selected(context, inventory), inventory.backends), pool])].sort();
    await lock(pools);
    const deployment = new Deployment(context, inventory, await openLedger(pools));
    try {
      await deployment.#deploy(pools);
    } catch (error) {
      const isRejected = error instanceof Rejection;
      const reason = storedReason(isRejected ? error.reason : errorText(error), pools);
      // The cluster ends the record itself once the lock has expired.
      await deployment
        .#end({ status: isRejected ? 'rejected' : 'unfinished', reason })
        .catch((cause: unknown) => warn(`cannot record the end of the deployment: ${errorText(cause)}`));
      throw error;
    }
  }

  private constructor(context: DeployContext, inventory: Inventory, ledger: Ledger) {
    const touched = new Set<string>();
    this.#cleanup = new BackendControl(context.client);
    this.#run = {
      ...context,
      inventory,
      ledger,
      touched,
      known: [],
      control: this.#cleanup.withCheckpoint(context.checkpoint),
      watch: new TrafficWatch(context, inventory, touched, this.#unproven),
      examiner: new Examiner(context, inventory, touched, this.#unproven),
      ownTests: new OwnTests(context, this.#unproven),
    };
  }

  #end(outcome: Outcome): Promise<void> {
    return this.#run.ledger.end(
      outcome,
      this.#deployed.flatMap(({ recorded }) => [...recorded]),
    );
  }

  async #deploy(pools: readonly string[]): Promise<void> {
    const { pool, options, watch } = this.#run;
    try {
      await this.#deployAll(await this.#plan(pools));
      // There is only one further round, because a command that replaces servers may add some each time.
      if (options.only === undefined) await this.#deployAll(await this.#added());
    } catch (error) {
      // A rejection has its own advice, because enabling its servers would bring the broken release back.
      if (!(error instanceof Rejection)) this.#reportUnfinished();
      throw error;
    }
    if (this.#deployed.length === 0) throw failure(`pool ${pool} has no backend to deploy`);
    if (options.only === undefined)
      for (const late of await this.#added())
        this.#unproven.add(`${targetOf(late)} was added late, and is not deployed`);
    await this.#end({
      status: 'deployed',
      reason: '',
      servedPaths: encodeServedPaths(watch.of(pool).comparison.before),
    });
    const summary = watch.summarize();
    showResult(this.#run, {
      ...summary,
      deployed: this.#deployed.map(({ server }) => server.id),
      skipped: [...this.#skipped.values()],
      proof: this.#run.ownTests.proof,
      gaps: [...this.#unproven],
    });
  }

  async #plan(pools: readonly string[]): Promise<Backend[]> {
    const { pool, inventory, examiner, watch, touched } = this.#run;
    // The wait for a lock may have been long.
    await inventory.read();
    const { health } = inventory.pool(pool);
    if (health.protocol === 'none')
      warn(`pool ${pool} has no health check, so the command must not return before the backend is ready`);
    const [first, second] = inventory.of(pool);
    // Without probes, a replica would look dead and stay in maintenance.
    if (onlyOnePasses(health) && first !== undefined && second !== undefined && !(await examiner.canCheck(first)))
      throw failure(`only the master passes the check of pool ${pool}; use maintenance and undrain for each server`);
    const { unfinished, suspects } = await recoverLeftovers(this.#run, pools);
    const history = await readHistory(this.#run, inventory.backends);
    for (const address of [...suspects, ...history.partial]) touched.add(address);
    await settleAll(pools.map((name) => examiner.tolerateSlowCheck(name)));
    await inventory.read();
    await watch.start(pools, history);
    return servers.inOrder(selected(this.#run, inventory), unfinished, touched);
  }

  /** Returns the servers that have joined the pool during the deployment, or have returned to it. */
  async #added(): Promise<Backend[]> {
    const { pool, inventory } = this.#run;
    await inventory.read();
    const done = new Set(this.#deployed.map(({ server }) => addressOf(server)));
    const added = inventory.of(pool).filter((each) => !done.has(addressOf(each)) && each.state === 'enabled');
    return servers.inOrder(
      added.filter(({ weight }) => weight > 0),
      new Set(),
    );
  }

  async #deployAll(planned: readonly Backend[]): Promise<void> {
    const { inventory, options, checkpoint } = this.#run;
    let queue = planned;
    while (queue.length > 0) {
      checkpoint();
      await this.#stopIfWorse();
      const all = inventory.backends;
      queue = queue.flatMap((server) => this.#stillWanted(server, all));
      const maxCount = this.#deployed.length === 0 ? 1 : options.parallel;
      const batch = servers.nextBatch(queue, all, { ...inventory.reserve, maxCount });
      queue = queue.filter((server) => !batch.includes(server));
      const turns = await this.#prepare(batch);
      if (turns.length > 0) await this.#step(turns, queue);
    }
  }

  #stillWanted(planned: Backend, all: readonly Backend[]): Backend[] {
    const server = servers.findAgain(planned, all);
    if (server === undefined) return this.#skip(planned, 'it has left the pool');
    if (this.#deployed.some((turn) => addressOf(turn.server) === addressOf(server))) return [];
    return server.weight === 0 ? this.#skip(server, 'its weight is 0') : [server];
  }

  #skip(server: Backend, reason: string): [] {
    this.#skipped.set(addressOf(server), server.id);
    showServerStep(this.#run, server, 'skipped', `${targetOf(server)} is skipped: ${reason}`);
    return [];
  }

  async #prepare(batch: readonly Backend[]): Promise<Turn[]> {
    const { inventory, options, lock } = this.#run;
    await lock(servers.poolsOf(batch, inventory.backends));
    const turns: Turn[] = [];
    for (const server of batch) {
      const turn = await Turn.prepare(this.#run, this.#cleanup, server);
      const state = turn?.members[0].before.state;
      if (turn === null) this.#skip(server, 'it has left the pool');
      else if (state === 'enabled' || turn.isUnfinished || options.only !== undefined) turns.push(turn);
      else this.#skip(server, `its state is ${state}; to deploy and enable it, use --only ${server.id}`);
    }
    return turns;
  }

  /** Throws if a pool cannot spare these servers, and warns if one is too small to, or a name will move to another site. */
  async #checkReserve(leaving: readonly Backend[]): Promise<void> {
    const { pool, inventory, options } = this.#run;
    const { backends, reserve } = inventory;
    const shortage = servers.findShortage(leaving, backends, reserve);
    if (shortage !== undefined) {
      const other = shortage.pool === pool ? null : shortage.pool;
      const text = shortageText(leaving.map(targetOf).join(', '), other, shortage.after, options.minInService);
      const ids = leaving.map(({ id }) => id).join(',');
      const isPrimary = onlyOnePasses(inventory.pool(shortage.pool).health);
      if (isPrimary) throw failure(`${text}. Switch over to another server, and repeat with --only ${ids}`);
      const isAlone = new Set(inventory.of(shortage.pool).map(addressOf)).size === 1;
      throw failure(isAlone ? `${text}.\n${SINGLE_SERVER_ADVICE}` : text);
    }
    const needs = (await unlessGone(inventory.siteNeeds())) ?? [];
    const remainders = servers.remainders(leaving, backends, reserve);
    const gaps = remainders
      .filter(({ after }) => after < options.minInService)
      .map((each) => `pool ${each.pool} shares a server, and has only ${each.after} in service while it is deployed`);
    for (const text of [...gaps, ...describeMoves(needs, remainders)]) {
      if (!this.#warnings.has(text)) warn(text);
      this.#warnings.add(text);
    }
  }

  async #step(turns: readonly Turn[], left: readonly Backend[]): Promise<void> {
    const run = this.#run;
    await this.#checkReserve(turns.map(({ server }) => server));
    this.#turns.push(...turns);
    const returned: Turn[] = [];
    const errors: unknown[] = [];
    const finish = (turn: Turn) =>
      update(run, turn).then(
        () => returned.push(turn),
        (error: unknown) => errors.push(error),
      );
    try {
      await Promise.all((await this.#takeOut(turns, left)).map(finish));
    } finally {
      await this.#undo(turns.filter(({ hasRun }) => !hasRun));
    }
    this.#deployed.push(...turns.filter((turn) => returned.includes(turn)));
    for (const { server } of returned) this.#skipped.delete(addressOf(server));
    const [objected, ...more] = errors.filter((error) => error instanceof Objected);
    if (objected !== undefined) errors.unshift(await rejectForProbes(run, this.#deployed, [objected, ...more]));
    else if (returned.length > 0)
      await this.#judge(returned, left.length).catch((error: unknown) => errors.push(error));
    const [first, ...others] = new Set(errors.filter((error) => !(error instanceof Objected)));
    for (const error of others) remark(errorText(error));
    if (errors.length > 0) throw first;
  }

  /** Returns the turns whose command may run. */
  async #takeOut(turns: readonly Turn[], left: readonly Backend[]): Promise<Turn[]> {
    const run = this.#run;
    const { watch, examiner, inventory, known, touched } = run;
    const isLast = left.length === 0;
    // The servers of an interrupted deployment have a release of their own, and come first.
    const endsRelease = (turn: Turn): boolean =>
      turn.isSuspect ? !isLast && !left.some((server) => touched.has(addressOf(server))) : isLast;
    const takeOut = async (turn: Turn): Promise<void> => {
      const { server, members } = turn;
      const others = members.slice(1).map(({ backend }) => targetOf(backend));
      const also = others.length === 0 ? '' : `, and so ${others.length === 1 ? 'is' : 'are'} ${others.join(', ')}`;
      for (const { backend } of members) watch.of(backend.pool);
      await drain(run, turn, endsRelease(turn), () =>
        showServerStep(run, server, 'draining', `${targetOf(server)} is draining${also}`),
      );
      await examiner.recordBaseline(turn);
    };
    await settleAll(turns.map(takeOut));
    await watch.noteLeft(turns.flatMap(({ members }) => members.map(({ backend }) => backend)));
    // The deployed servers have had more requests during the drain.
    const findings = await (isLast ? watch.lastChance(this.#renewed(this.#deployed)) : watch.recheck());
    if (findings.length > 0) {
      await this.#undo(turns);
      // A worse server can leave only after the nodes use the restored one again.
      await Promise.all(turns.map((turn) => turn.awaitReturn()));
      throw await rejectForTraffic(run, this.#deployed, findings);
    }
    // A replacement may get the address of a server that has left in an earlier step.
    known.splice(0, known.length, ...inventory.backends);
    const ready: Turn[] = [];
    for (const turn of turns) {
      const { server, members } = turn;
      const now = servers.findAgain(server, inventory.backends);
      // One that a provider has listed again is enabled. It gets another turn at the end.
      if (now?.state !== 'maintenance' || addressOf(now) !== addressOf(server)) {
        this.#skip(server, 'it has left the pool');
        await this.#undo([turn]);
        continue;
      }
      ready.push(turn);
      touched.add(addressOf(server));
      for (const { backend } of members) watch.of(backend.pool).exclude(backend.id);
    }
    return ready;
  }

  /** A failure here must not hide the error that has caused the undo. The backends are then reported as unfinished. */
  async #undo(turns: readonly Turn[]): Promise<void> {
    const undo = (turn: Turn) =>
      turn.undo().catch((error: unknown) => warn(`cannot restore ${targetOf(turn.server)}: ${errorText(error)}`));
    await Promise.all(turns.map(undo));
  }

  async #stopIfWorse(): Promise<void> {
    const findings = await this.#run.watch.recheck();
    if (findings.length > 0) throw await rejectForTraffic(this.#run, this.#deployed, findings);
  }

  /** Returns the backends of these servers that the nodes use with the new release. */
  #renewed(turns: readonly Turn[]): Backend[] {
    return turns
      .flatMap(({ present }) => present.map(({ backend }) => backend))
      .filter(({ pool, id }) => this.#run.watch.of(pool).renewed.has(id));
  }

  async #judge(turns: readonly Turn[], leftCount: number): Promise<void> {
    const { watch, options } = this.#run;
    const { accept = [], timeout } = options;
    const latest = this.#renewed(turns);
    // If real requests have failed on this server before, a lack of them must not let the release reach another one.
    const failed = turns.map(({ members }) => members[0].note?.failed ?? '');
    const suspicion = ACCEPTABLE.find((signal) => failed.includes(signal) && !accept.includes(signal));
    const needsProof =
      suspicion !== undefined && leftCount > 0 && !accept.some((text) => text === 'all' || text.includes('/'));
    const proofDeadline = needsProof ? new Deadline(timeout) : null;
    // If no other server has had the release, this is the only chance to see each kind of request.
    const lastOld = leftCount === 1 ? 'in-service' : leftCount === 0 && this.#deployed.length === 1 ? 'out' : null;
    const findings = await watch.judge({ latest, lastOld, proofDeadline });
    if (findings.length > 0) throw await rejectForTraffic(this.#run, this.#deployed, findings);
    if (!needsProof || watch.isProven(latest)) return;
    for (const turn of turns) await turn.reject(suspicion, false);
    throw failure(
      `real requests failed in the previous deployment, and too few have arrived to prove this one. Repeat it when the site has traffic, or with --accept ${suspicion}`,
    );
  }

  #reportUnfinished(): void {
    for (const { held, members } of this.#turns) {
      const [first] = held;
      if (first === undefined) continue;
      const mayBeRejected = members.some(({ note }) => note !== null && note.failed !== '');
      const undrain = held.map((target) => `${FLOTILLA} undrain ${target} --wait`).join(' && ');
      remark(
        `${first} is unfinished. Repeat the deployment${mayBeRejected ? '.' : `, or run: ${undrain}`}\n` +
          `To deploy the others without it, first run: ${FLOTILLA} maintenance ${first}`,
      );
    }
  }
}
