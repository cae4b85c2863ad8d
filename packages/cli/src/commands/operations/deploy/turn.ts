/** Takes one server out of all its pools, follows it through discovery, and gives each backend its state back. */
import type { BackendState, BackendUsage } from '@flotilla/shared';
import { nullOn } from '../../../client/index.ts';
import { DRAIN_POLL_MS } from '../../../limits.ts';
import { pages } from '../../../releases/index.ts';
import { Deadline, poll } from '../../../wait.ts';
import type { BackendControl } from '../backend-state.ts';
import { type DeployContext, settleAll } from './context.ts';
import type { Inventory } from './inventory.ts';
import type { Ledger } from './ledger.ts';
import type { Note } from './ledger-types.ts';
import { addressOf, type Backend, backendsOf, findAgain, findReplacement, targetOf } from './servers.ts';

/** How long an untouched server may take to pass its check again. */
const RETURN_MAX_MS = 15_000;

/** The server as a backend of one pool. */
export interface Member {
  /** As last seen. */
  backend: Backend;
  readonly before: BackendUsage;
  /** Left by an earlier deployment that has not finished this backend. */
  readonly note: Note | null;
  /** An earlier deployment, which has not succeeded, may have given this backend its release. */
  readonly hasNewRelease: boolean;
  readonly returnsTo: Exclude<BackendState, 'maintenance'>;
  /** How the previous release served each page, by its fingerprint. */
  readonly grades: Map<string, pages.Grade>;
  passesCheck: boolean;
  /** Its check times out, as it did with the previous release. */
  isCheckTolerated?: boolean;
}

export interface TurnContext extends DeployContext {
  readonly inventory: Inventory;
  readonly ledger: Ledger;
  /** The backends that cannot be a replacement, because they existed before the command or replace another server. */
  readonly known: Backend[];
}

/** Discovery may remove a backend at any time. */
export const unlessGone = <T>(request: Promise<T>): Promise<T | null> => request.catch(nullOn('NOT_FOUND'));

/** Waits for a limited time until the nodes use those of these backends that are enabled. */
export async function awaitReturn(control: BackendControl, targets: readonly string[]): Promise<void> {
  const deadline = new Deadline(RETURN_MAX_MS);
  const until = (usage: BackendUsage | null): boolean => usage?.state !== 'enabled' || usage.used;
  for (const target of targets)
    await poll(() => unlessGone(control.usage(target)), { until, everyMs: DRAIN_POLL_MS, deadline });
}

export class Turn {
  /** The backend in the deployed pool comes first. Those that an operator has in maintenance elsewhere are left out. */
  readonly members: readonly [Member, ...Member[]];
  /** The members that are listed with the server's current address. */
  present: readonly Member[];
  hasRun = false;
  readonly #context: TurnContext;
  /** It has no checkpoint, because states must also be restored after a signal. */
  readonly #control: BackendControl;
  /** The backends whose state this turn has changed and not yet given back, by their target. */
  readonly #held = new Map<string, Member>();
  /** The targets whose release this turn has recorded. */
  readonly recorded = new Set<string>();

  private constructor(context: TurnContext, control: BackendControl, members: readonly [Member, ...Member[]]) {
    this.#context = context;
    this.#control = control;
    this.members = members;
    this.present = members;
  }

  /** Returns null if the server has left the pool. */
  static async prepare(context: TurnContext, control: BackendControl, server: Backend): Promise<Turn | null> {
    const read = async (backend: Backend): Promise<Member[]> => {
      const before = await unlessGone(control.usage(targetOf(backend)));
      if (before === null) return [];
      const { note, pages: baseline } = await context.ledger.read(before);
      const isOperators = note === null && backend !== server;
      if (isOperators && before.state === 'maintenance') return [];
      const wasDraining = note?.wasDraining ?? (isOperators && before.state === 'draining');
      const hasNewRelease = baseline !== null;
      const grades = pages.decodeGrades(baseline ?? '');
      const returnsTo = wasDraining ? 'draining' : 'enabled';
      return [{ backend, before, note, hasNewRelease, grades, returnsTo, passesCheck: false }];
    };
    const [own, ...others] = (await Promise.all(backendsOf(server, context.inventory.backends).map(read))).flat();
    return own?.backend === server ? new Turn(context, control, [own, ...others]) : null;
  }

  get server(): Backend {
    return this.members[0].backend;
  }

  get isUnfinished(): boolean {
    return this.members[0].note !== null;
  }

  /** Whether the server may have had another release than the previous one before this turn. */
  get isSuspect(): boolean {
    return this.members.some(({ note, hasNewRelease }) => note !== null || hasNewRelease);
  }

  /** The backends that this turn keeps out of service. */
  get held(): string[] {
    return [...this.#held.keys()];
  }

  /** Marks a backend as part of this deployment. Call it before changing its state. */
  async hold(member: Member): Promise<void> {
    this.#held.set(targetOf(member.backend), member);
    const note = member.note ?? { wasDraining: member.returnsTo === 'draining', failed: '' };
    const isUntouched = !this.isSuspect && member.before.state === member.returnsTo;
    if (isUntouched) this.recorded.add(targetOf(member.backend));
    await this.#context.ledger.hold(member.before, note, isUntouched);
  }

  /** Call this before the command, because the process may be killed at any time after it has started. */
  async recordNewRelease(members = this.present): Promise<void> {
    for (const { backend, grades } of members) {
      this.recorded.add(targetOf(backend));
      await this.#context.ledger.setNew(targetOf(backend), pages.encodeGrades(grades));
    }
  }

  /** Restores the states from before the turn, for a server whose command has not run. */
  async undo(): Promise<void> {
    await this.#release(({ before }) => before.state, [...this.#held], true);
    if (!this.isSuspect) await settleAll([...this.recorded].map((target) => this.#context.ledger.setPrevious(target)));
  }

  /** After `undo`, waits for a limited time until the nodes use the server where they did before. */
  async awaitReturn(): Promise<void> {
    const targets = this.members.flatMap(({ backend, before }) => (before.used ? targetOf(backend) : []));
    await awaitReturn(this.#control, targets);
  }

  /** Gives a server back to its pools after the command. */
  async restore(): Promise<void> {
    await this.#release(({ returnsTo }) => returnsTo, [...this.#held], false);
  }

  async #release(
    stateOf: (member: Member) => BackendState,
    held: readonly [string, Member][],
    keepsNote: boolean,
  ): Promise<void> {
    const release = async ([target, member]: [string, Member]): Promise<void> => {
      const { ledger } = this.#context;
      const state = stateOf(member);
      const kept = keepsNote ? member.note : null;
      const usage = await unlessGone(this.#control.usage(target));
      const isOwn = usage !== null && (await this.#owns(usage));
      const isGone =
        usage === null ||
        (isOwn && usage.state !== state && (await unlessGone(this.#control.setState(target, state))) === null);
      this.#held.delete(target);
      if (isGone) {
        // A backend that DNS omits keeps its state while it has a hold, and otherwise comes back as `returnsTo`.
        if (this.#isFromDns(member) && (kept !== null || state !== member.returnsTo)) return;
        await ledger.endHold(target);
        // DNS may have listed it again while it still had the hold.
        const now = await unlessGone(this.#control.usage(target));
        if (now?.enabledSince === member.before.enabledSince) await unlessGone(this.#control.setState(target, state));
      } else if (isOwn && kept !== null) await ledger.hold(await this.#control.usage(target), kept);
      else await ledger.endHold(target);
    };
    await settleAll(held.map(release));
  }

  /** Finds the server again, under whichever ID and address it has now. Returns false while it is not in the pool. */
  async follow(): Promise<boolean> {
    const { inventory, known } = this.#context;
    const all = await inventory.read();
    const server = findAgain(this.server, all) ?? findReplacement(this.server, all, known);
    if (server === undefined) {
      this.present = [];
      return false;
    }
    known.push(server);
    const same = backendsOf(server, all);
    this.present = this.members.filter((member, at) => {
      const inPool = same.filter(({ pool }) => pool === member.backend.pool);
      const found = at === 0 ? server : (inPool.find(({ id }) => id === member.backend.id) ?? inPool[0]);
      if (found !== undefined) member.backend = found;
      return found !== undefined;
    });
    await this.recordNewRelease(this.present.filter(({ backend }) => !this.recorded.has(targetOf(backend))));
    return true;
  }

  /**
   * Marks the server as one with a bad release, so that a repeated deployment begins with it and does not trust it. If
   * `leaves`, it goes out of service, except in a pool that has nothing else.
   */
  async reject(failed: string, leaves: boolean): Promise<void> {
    // The verdict does not concern a backend that is gone for good, or whose address is no longer that of the server.
    const concerned = [...this.present, ...this.members.filter((member) => this.#mayReturn(member))];
    const targets = new Set(concerned.map(({ backend }) => targetOf(backend)));
    const others = [...this.#held].filter(([target]) => !targets.has(target));
    await this.#release(({ returnsTo }) => returnsTo, others, false);
    const { ledger, inventory } = this.#context;
    for (const member of this.present) {
      const target = targetOf(member.backend);
      const usage = await unlessGone(this.#control.usage(target));
      if (usage === null || (usage.state !== 'enabled' && !(await this.#owns(usage)))) {
        this.#held.delete(target);
        continue;
      }
      const isOut = leaves && inventory.othersInService(usage) > 0;
      const note = { wasDraining: member.returnsTo === 'draining', failed };
      if (isOut) await ledger.hold(usage, note);
      await this.#control.setState(target, isOut ? 'maintenance' : member.returnsTo);
      if (isOut) this.#held.set(target, member);
      else {
        this.#held.delete(target);
        await ledger.hold(await this.#control.usage(target), note);
      }
    }
  }

  /**
   * Whether this deployment still controls a backend that it took out of service. It does not once an operator has run
   * `drain` or `maintenance` on that backend.
   */
  async #owns(usage: BackendUsage): Promise<boolean> {
    const target = targetOf({ pool: usage.pool, id: usage.backend });
    if (!this.#held.has(target)) return false;
    const { note, hasHold } = await this.#context.ledger.read(usage);
    // A backend that DNS has listed again may no longer match the time in its hold.
    if (this.#context.inventory.pool(usage.pool).discover && hasHold) return true;
    return note !== null;
  }

  #isFromDns({ backend }: Member): boolean {
    return Boolean(this.#context.inventory.pool(backend.pool).discover);
  }

  /** Whether DNS omits a backend that would be this server if it came back. */
  #mayReturn(member: Member): boolean {
    const { backend } = member;
    const isListed = this.#context.inventory.of(backend.pool).some(({ id }) => id === backend.id);
    return this.#isFromDns(member) && !isListed && addressOf(backend) === addressOf(this.server);
  }
}
