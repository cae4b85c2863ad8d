/** Runs the command for a server that is out of service, and brings the server back if its probes are no worse. */
import type { BackendUsage } from '@flotilla/shared';
import { showStep } from '../../../output/index.ts';
import { Deadline } from '../../../wait.ts';
import { effectText } from '../backend-state.ts';
import { type DeployContext, failure, settleAll } from './context.ts';
import type { DrainContext } from './drain.ts';
import type { Examiner, Objection } from './examiner.ts';
import type { OwnTests } from './own-tests.ts';
import { addressOf, type Backend, environmentOf, targetOf } from './servers.ts';
import { type Member, type Turn, unlessGone } from './turn.ts';

export interface Run extends DrainContext {
  readonly examiner: Examiner;
  readonly ownTests: OwnTests;
  /** The addresses of the servers that may no longer have the previous release. */
  readonly touched: Set<string>;
}

/** A server has failed its probes. Which others leave with it is decided once all servers of its step are done. */
export class Objected extends Error {
  readonly turn: Turn;
  readonly objection: Objection;

  constructor(turn: Turn, objection: Objection) {
    super(objection.evidence.join('; '));
    this.turn = turn;
    this.objection = objection;
  }
}

export function showServerStep({ format, pool }: DeployContext, server: Backend, step: string, sentence: string): void {
  showStep(format, sentence, { pool, backend: server.id, step });
}

export async function update(run: Run, turn: Turn): Promise<void> {
  const { server } = turn;
  const target = targetOf(server);
  await turn.recordNewRelease();
  showServerStep(run, server, 'command', `${target} is in maintenance; running the command`);
  const code = await run.runCommand(environmentOf(server), () => (turn.hasRun = true));
  if (code !== 0) {
    run.checkpoint();
    throw failure(`the command exited with ${code} for ${target}, which stays in maintenance`);
  }
  const deadline = new Deadline(run.options.timeout);
  // Discovery may drop or replace the server until it is in service.
  for (let isBack = false; !isBack; ) {
    await examine(run, turn, deadline);
    isBack = await bringBack(run, turn);
  }
}

async function examine(run: Run, turn: Turn, deadline: Deadline): Promise<void> {
  const { examiner, ownTests, checkpoint, touched } = run;
  const watchAddress = (): void => {
    touched.add(addressOf(turn.server));
    checkpoint();
  };
  const test = async (until: Deadline, check: () => void): Promise<Objection | null> =>
    (await examiner.examine(turn, until, check)) ?? (await ownTests.run(turn, until, check));
  const objection = await test(deadline, watchAddress).catch(async (error: unknown) => {
    // The command is complete, so an interruption must not leave the server out of service if it is sound already.
    const last = await test(new Deadline(0), () => undefined).catch(() => undefined);
    if (last === null) await turn.restore();
    throw error;
  });
  touched.add(addressOf(turn.server));
  if (objection !== null) throw new Objected(turn, objection);
}

/** Returns false if the server has left the pool before the nodes used it. */
async function bringBack(run: Run, turn: Turn): Promise<boolean> {
  const { control, watch, options } = run;
  await watch.sample();
  await turn.restore();
  const returnMs = performance.now();
  const awaitUse = async (member: Member): Promise<BackendUsage> => {
    const target = targetOf(member.backend);
    const usage = await control.usage(target);
    if (usage.state === 'enabled' && member.isCheckTolerated === true)
      watch.of(usage.pool).renew(usage.backend, returnMs);
    if (usage.state !== 'enabled' || !member.passesCheck || member.backend.weight === 0) return usage;
    const wait = { until: ({ used }: BackendUsage) => used, timeoutMs: options.timeout, isEnabled: true };
    const last = await control.wait(target, wait);
    if (last.used) watch.of(last.pool).renew(last.backend, returnMs);
    else late.push(last);
    return last;
  };
  const late: BackendUsage[] = [];
  const [own] = await settleAll(turn.present.map((member) => unlessGone(awaitUse(member))));
  if (own === null || own === undefined) return false;
  const target = targetOf(turn.server);
  const evidence = late.map(({ pool, waitsFor }) => `pool ${pool}: ${waitsFor}`);
  if (late.some(({ verdict }) => verdict !== 'up'))
    throw new Objected(turn, { isTimeout: true, evidence, acceptable: [] });
  if (late.length > 0)
    throw failure(`timed out: ${target} is healthy and enabled, but not all nodes use it (${evidence.join('; ')})`);
  const enabled = `is enabled, and ${turn.members[0].isCheckTolerated ? 'its check times out as before' : 'has another role'}`;
  const why = own.state === 'enabled' ? enabled : `keeps the state ${own.state}`;
  showServerStep(run, turn.server, 'in-service', own.used ? effectText(own) : `${target} ${why}`);
  return true;
}
