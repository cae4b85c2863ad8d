/** Ends the work of a server in all its pools, so that its command can run. */
import { type BackendUsage, isHealthy } from '@flotilla/shared';
import { DRAIN_POLL_MS } from '../../../limits.ts';
import { remark, warn } from '../../../output/index.ts';
import { Deadline, poll } from '../../../wait.ts';
import { type BackendControl } from '../backend-state.ts';
import { failure, settleAll } from './context.ts';
import { requiredIn, targetOf } from './servers.ts';
import type { TrafficWatch } from './traffic-watch.ts';
import { type Member, type Turn, type TurnContext, unlessGone } from './turn.ts';

const DRAIN_DEFAULT_MS = 30_000;
/** Sticky sessions count as ended after this time without a request, or after the longer one once any has sent one. */
const SESSIONS_UNSEEN_MS = 10_000;
const SESSIONS_IDLE_MS = 60_000;
/** The last old server supplies the files of its pages until none is requested for the first time, at most for the second. */
const OLD_PAGES_IDLE_MS = 5_000;
const OLD_PAGES_MAX_MS = 20_000;
const LAST_FILES_MS = 1_000;

export interface DrainContext extends TurnContext {
  readonly control: BackendControl;
  readonly watch: TrafficWatch;
}

const isConfirmed = ({ nodes }: BackendUsage): boolean => nodes.every(({ status }) => status !== 'pending');

export function shortageText(targets: string, pool: string | null, count: number, minInService: number): string {
  return `without ${targets}, ${pool === null ? 'the pool' : `pool ${pool}`} has ${count} in service, but --min-in-service is ${minInService}`;
}

/** Leaves the server in maintenance on all live nodes, unless it leaves the pool. Throws if its command must not run. */
export async function drain(
  context: DrainContext,
  turn: Turn,
  isLastOld: boolean,
  onDraining: () => void,
): Promise<void> {
  const { control } = context;
  let listed: readonly Member[] = turn.members;
  const inAllPools = async (work: (member: Member, target: string) => Promise<void>): Promise<void> => {
    const results = await settleAll(listed.map((member) => unlessGone(work(member, targetOf(member.backend)))));
    listed = listed.filter((_, at) => results[at] !== null);
    if (!listed.includes(turn.members[0])) listed = [];
  };
  // Maintenance alone would at once end UDP sessions, connections of the kernel engine and those with `closeWhenDown`.
  await inAllPools(async (member, target) => {
    await turn.hold(member);
    if (member.before.state === 'enabled') await control.setState(target, 'draining');
  });
  if (turn.members[0].before.state !== 'maintenance') onDraining();
  if (isLastOld) await inAllPools((member) => new BackendDrain(context, member).awaitOldPages());
  // A refusal in one pool must come before sessions are ended in another.
  await inAllPools((member) => new BackendDrain(context, member).awaitIdle());
  await inAllPools((member) => new BackendDrain(context, member).enterMaintenance());
}

class BackendDrain {
  readonly #context: DrainContext;
  readonly #member: Member;
  readonly #target: string;
  readonly #timeoutMs: number;

  constructor(context: DrainContext, member: Member) {
    this.#context = context;
    this.#member = member;
    this.#target = targetOf(member.backend);
    const { drainDeadlineMs } = context.inventory.pool(member.backend.pool);
    this.#timeoutMs = context.options.drainTimeout ?? (drainDeadlineMs || DRAIN_DEFAULT_MS);
  }

  /** The nodes send a draining server only what the new release lacks. Sticky sessions get a longer wait anyway. */
  async awaitOldPages(): Promise<void> {
    const { watch, checkpoint } = this.#context;
    const { backend, before } = this.#member;
    if (!before.used || before.sticky || !watch.mayHaveOldPages(backend.pool)) return;
    remark(`  ${this.#target}: supplying the files of pages that are still loading`);
    const pause = new Deadline(OLD_PAGES_IDLE_MS);
    let last = watch.of(backend.pool).borrowedCount;
    const haveEnded = async (): Promise<boolean> => {
      checkpoint();
      await watch.sample();
      const count = watch.of(backend.pool).borrowedCount;
      if (count !== last) pause.restart(OLD_PAGES_IDLE_MS);
      last = count;
      return pause.hasPassed;
    };
    const deadline = new Deadline(Math.min(OLD_PAGES_MAX_MS, this.#timeoutMs));
    await poll(haveEnded, { until: (result) => result, everyMs: 2 * DRAIN_POLL_MS, deadline });
  }

  async awaitIdle(): Promise<void> {
    const { before } = this.#member;
    if (before.state === 'maintenance') return;
    const deadline = new Deadline(this.#timeoutMs);
    const usage = await this.#wait(({ idle }) => idle, this.#timeoutMs);
    this.#refuseIfNeeded(usage);
    if (!before.sticky) this.#refuseIfBusy(usage);
    else if (before.verdict !== 'down') await this.#awaitSessions(deadline);
  }

  /** A session has nothing open between two of its requests, so only a longer pause shows that it has ended. */
  async #awaitSessions(deadline: Deadline): Promise<void> {
    const { control, watch } = this.#context;
    const { backend } = this.#member;
    let last = await watch.attempts(backend);
    if (last === 0 || deadline.hasPassed) return;
    remark(`  ${this.#target}: waiting up to ${Math.ceil(deadline.leftMs / 1_000)} s for its sticky sessions`);
    const pause = new Deadline(last === null ? SESSIONS_IDLE_MS : SESSIONS_UNSEEN_MS);
    const haveEnded = async (): Promise<boolean> => {
      const [usage, count] = await Promise.all([control.usage(this.#target), watch.attempts(backend)]);
      this.#refuseIfNeeded(usage);
      if (count !== last || !usage.idle) pause.restart(SESSIONS_IDLE_MS);
      last = count;
      return pause.hasPassed || usage.state !== 'draining' || watch.hasOldFailed(backend.pool);
    };
    await poll(haveEnded, { until: (result) => result, everyMs: 2 * DRAIN_POLL_MS, deadline });
  }

  async enterMaintenance(): Promise<void> {
    const { control, options } = this.#context;
    const { before } = this.#member;
    // This throws if an operator has enabled the backend meanwhile.
    await this.#wait(() => true, 0);
    if (before.state !== 'maintenance') await control.setState(this.#target, 'maintenance');
    // Sticky sessions have started requests up to now, and these get the same time to finish. A missing file needs less.
    const mayBeLong = before.sticky || before.state === 'maintenance';
    await this.#wait(({ idle }) => idle, mayBeLong ? this.#timeoutMs : Math.min(this.#timeoutMs, LAST_FILES_MS));
    const usage = await this.#wait(isConfirmed, options.timeout);
    this.#refuseIfNeeded(usage);
    this.#refuseIfBusy(usage);
    if (!isConfirmed(usage)) throw refusal(`${this.#target} may still get requests (${usage.waitsFor})`);
    if (!usage.idle) warn(`continuing after --drain-timeout, although ${this.#target} is not idle (${usage.waitsFor})`);
  }

  #wait(until: (usage: BackendUsage) => boolean, timeoutMs: number): Promise<BackendUsage> {
    const wait = { until: (usage: BackendUsage) => until(usage) || this.#isNeeded(usage), timeoutMs, isEnabled: false };
    return this.#context.control.wait(this.#target, wait);
  }

  /** Another backend may fail during the drain. */
  #isNeeded(usage: BackendUsage): boolean {
    const { before, backend } = this.#member;
    const wasServing = before.state === 'enabled' && backend.weight > 0 && isHealthy(before.verdict);
    const { inventory } = this.#context;
    const requiredCount = requiredIn(backend.pool, inventory.backends, inventory.reserve);
    return wasServing && inventory.othersInService(usage) < requiredCount;
  }

  #refuseIfNeeded(usage: BackendUsage): void {
    const { pool, options } = this.#context;
    const other = usage.pool === pool ? null : usage.pool;
    if (this.#isNeeded(usage))
      throw refusal(shortageText(this.#target, other, usage.othersInService, options.minInService));
  }

  #refuseIfBusy({ idle, waitsFor }: BackendUsage): void {
    if (!idle && this.#context.options.strict === true) throw refusal(`${this.#target} is not idle (${waitsFor})`);
  }
}

const refusal = (reason: string): Error => failure(`${reason}; the command was not run for it`);
