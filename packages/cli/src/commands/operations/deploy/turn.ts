/** Takes one server out of all its pools, follows it through discovery, and gives each backend its state back. */
import type { BackendState, BackendUsage } from '@flotilla/shared';
import { DRAIN_POLL_MS } from '../../../limits.ts';
import { Deadline, poll } from '../../../wait.ts';
import { type BackendControl, isNotFound } from '../backend-state.ts';
import { type DeployContext, settleAll } from './context.ts';
import type { Inventory } from './inventory.ts';
import { Marker, MARKER_TTL_MS, type Note } from './leases.ts';
import { decodeGrades, encodeGrades, type Grade } from './pages.ts';
import { type Backend, backendsOf, findAgain, findReplacement, targetOf } from './servers.ts';

/** How long an untouched server may take to pass its check again. */
const RETURN_MAX_MS = 15_000;

/** The server as a backend of one pool. */
export interface Member {
  /** As last seen. */
  backend: Backend;
  readonly before: BackendUsage;
  /** Left by an earlier deployment that has not finished this backend. */
  readonly note: Note | null;
  readonly returnsTo: Exclude<BackendState, 'maintenance'>;
  /** How the previous release served each page, by its fingerprint. */
  readonly grades: Map<string, Grade>;
  passesCheck: boolean;
}

export interface TurnContext extends DeployContext {
  readonly inventory: Inventory;
  /** The backends that cannot be a replacement, because they existed before the command or replace another server. */
  readonly known: Backend[];
}

/** Discovery may remove a backend at any time. */
export const unlessGone = <T>(request: Promise<T>): Promise<T | null> =>
  request.catch((error: unknown) => {
    if (isNotFound(error)) return null;
    throw error;
  });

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
  readonly #markerExpiry = new Deadline(MARKER_TTL_MS);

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
      const note = await new Marker(context.client, targetOf(backend)).read(before);
      const isOperators = note === null && backend !== server;
      if (isOperators && before.state === 'maintenance') return [];
      const wasDraining = note?.wasDraining ?? (isOperators && before.state === 'draining');
      const grades = decodeGrades(note?.pages ?? '');
      return [{ backend, before, note, grades, returnsTo: wasDraining ? 'draining' : 'enabled', passesCheck: false }];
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

  /** The backends that this turn keeps out of service. */
  get held(): string[] {
    return [...this.#held.keys()];
  }

  /** Marks a backend as part of this deployment. Call it before changing its state. */
  async hold(member: Member): Promise<void> {
    this.#held.set(targetOf(member.backend), member);
    const note = member.note ?? { wasDraining: member.returnsTo === 'draining', failed: '', pages: '' };
    await this.#marker(targetOf(member.backend)).set(member.before, note);
  }

  /** Restores the states from before the turn, for a server whose command has not run. */
  async undo(): Promise<void> {
    await this.#release(({ before }) => before.state, [...this.#held], true);
  }

  /** After `undo`, waits for a limited time until the nodes use the server where they did before. */
  async awaitReturn(): Promise<void> {
    const deadline = new Deadline(RETURN_MAX_MS);
    const until = (usage: BackendUsage | null): boolean => usage?.state !== 'enabled' || usage.used;
    for (const { backend } of this.members.filter(({ before }) => before.used))
      await poll(() => unlessGone(this.#control.usage(targetOf(backend))), { until, everyMs: DRAIN_POLL_MS, deadline });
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
      const marker = this.#marker(target);
      const usage = await unlessGone(this.#control.usage(target));
      const isOwn = usage !== null && (await this.#owns(usage));
      if (isOwn && usage.state !== stateOf(member)) await unlessGone(this.#control.setState(target, stateOf(member)));
      this.#held.delete(target);
      const kept = isOwn && keepsNote ? member.note : null;
      if (kept === null) await marker.clear();
      else await marker.set(await this.#control.usage(target), kept);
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
    return true;
  }

  /**
   * Marks the server as one with a bad release, so that a repeated deployment begins with it and does not trust it. If
   * `leaves`, it goes out of service, except in a pool that has nothing else.
   */
  async reject(failed: string, leaves: boolean): Promise<void> {
    // The verdict does not concern a backend that is gone, or whose address is no longer that of the server.
    const present = new Set(this.present.map(({ backend }) => targetOf(backend)));
    const others = [...this.#held].filter(([target]) => !present.has(target));
    await this.#release(({ returnsTo }) => returnsTo, others, false);
    for (const member of this.present) {
      const target = targetOf(member.backend);
      const marker = this.#marker(target);
      const usage = await unlessGone(this.#control.usage(target));
      if (usage === null || (usage.state !== 'enabled' && !(await this.#owns(usage)))) {
        this.#held.delete(target);
        continue;
      }
      // A cluster with older nodes would use the backend without a check.
      const isOut = leaves && (usage.othersInService > 0 || (!member.passesCheck && !usage.checkedOnReturn));
      const note = { wasDraining: member.returnsTo === 'draining', failed, pages: encodeGrades(member.grades) };
      if (isOut) await marker.set(usage, note);
      await this.#control.setState(target, isOut ? 'maintenance' : member.returnsTo);
      if (isOut) this.#held.set(target, member);
      else {
        this.#held.delete(target);
        await marker.set(await this.#control.usage(target), note);
      }
    }
  }

  /** `drain` and `maintenance` remove the marker, because the operator then owns the state. Older nodes let it expire. */
  async #owns(usage: BackendUsage): Promise<boolean> {
    const target = targetOf({ pool: usage.pool, id: usage.backend });
    if (!this.#held.has(target)) return false;
    const marker = this.#marker(target);
    // In a cluster with older nodes, a backend that DNS has listed again no longer matches the time in its marker.
    if (this.#context.inventory.pool(usage.pool).discover && (await marker.exists())) return true;
    return (await marker.read(usage)) !== null || this.#markerExpiry.hasPassed;
  }

  #marker(target: string): Marker {
    return new Marker(this.#context.client, target);
  }
}
