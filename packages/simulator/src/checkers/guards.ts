/** Checks what guards do. It replays the committed log one entry at a time, and compares the routes before and after. */
import { ClusterStateMachine, decodeCommand, FEATURE_LEVEL } from '@flotilla/controlplane/state';
import type { Entry } from '@flotilla/raft';
import { isControlCommand } from '../node/ledger.ts';
import { forControl, PINS_MAX_COUNT } from '../node/twin-machine.ts';
import type { Coverage } from '../plan/coverage.ts';
import { failingPercent, routesOf } from './sites.ts';
import type { Violations } from './violations.ts';

/** One field of one route, with its values as JSON. */
interface Edit {
  readonly host: string;
  readonly field: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

interface Change {
  /** The edits that the guard owns, including those of the guards that it has taken over. */
  edits: Edit[];
  isConfirmed: boolean;
  /**
   * Whether only an operator may accept it. That is not so if the site has failed before, because earlier errors do
   * not count, or if a later change has edited the site.
   */
  isHarmful: boolean;
}

export class GuardChecks {
  readonly #machine = new ClusterStateMachine({ pinsMaxCount: PINS_MAX_COUNT });
  readonly #violations: Violations;
  readonly #coverage: Coverage;
  /** The changes whose guards are active, by revision. */
  readonly #active = new Map<number, Change>();
  /** The sites that have ever failed. */
  readonly #failed = new Set<string>();
  /** The edits of shifts that stopped, which the undo of a resumed shift reverts too. */
  readonly #stopped: Edit[] = [];

  constructor(violations: Violations, coverage: Coverage) {
    this.#violations = violations;
    this.#coverage = coverage;
  }

  get activeRevisions(): number[] {
    return [...this.#active.keys()];
  }

  committed(entry: Entry): void {
    const { state } = this.#machine;
    const before = routesOf(state);
    const [result] = this.#machine.apply([forControl(entry, FEATURE_LEVEL)]);
    const decoded = isControlCommand(entry) ? decodeCommand(entry.data.subarray(1)) : null;
    if (decoded?.ok !== true || result?.ok !== true) return;
    const { command } = decoded;
    const edits = state.meta.revision === entry.index ? editsOf(before, routesOf(state)) : [];
    const revision = 'revision' in command ? command.revision : entry.index;
    const failing = routesOf(state).flatMap((route) => (failingPercent(route) > 0 ? (route.match.host ?? '') : []));
    if (revision === entry.index && state.guards.has(String(revision))) {
      const isHarmful = failing.some((host) => !this.#failed.has(host));
      const inherited = [...this.#active].flatMap(([other, earlier]) =>
        state.guards.get(String(other))?.successor === revision ? earlier.edits : [],
      );
      if (inherited.length > 0) this.#coverage.add('guard taken over');
      this.#active.set(revision, { edits: inherited, isConfirmed: false, isHarmful });
    }
    for (const host of failing) this.#failed.add(host);
    const change = this.#active.get(revision);
    for (const [otherRevision, other] of this.#active) {
      if (other === change) continue;
      if (other.edits.some(({ host }) => edits.some((edit) => edit.host === host))) other.isHarmful = false;
      other.edits = other.edits.filter((own) => !edits.some(isSameField(own)));
      this.#checkEnd(otherRevision, other);
    }
    if (state.history.get(String(entry.index))?.action === 'guard.undo') this.#checkUndo(revision, edits);
    else change?.edits.push(...edits);
    if (change === undefined) return;
    change.isConfirmed ||= command.type === 'guard.confirm';
    if (command.type === 'guard.verdict' && edits.length > 0 && state.guardedChanges.has(String(revision)))
      this.#coverage.add('shift advanced');
    this.#checkEnd(revision, change);
  }

  #checkUndo(revision: number, edits: readonly Edit[]): void {
    const change = this.#active.get(revision);
    const text = (): string => `revision ${revision} was undone after its guard had ended`;
    this.#violations.assert(change !== undefined, 'a change is undone once', text);
    const isShift = this.#machine.state.guards.get(String(revision))?.shift !== null;
    for (const edit of edits) {
      const own = change?.edits.filter(isSameField(edit)) ?? [];
      const stopped = isShift ? this.#stopped.filter(isSameField(edit)) : [];
      this.#violations.assert(
        [...own.slice(-1), ...stopped].some(({ after }) => after === edit.before) &&
          [...own.slice(0, 1), ...stopped].some(({ before }) => before === edit.after),
        'an undo keeps later changes',
        () => `revision ${revision} made ${JSON.stringify(own)}, but its undo made ${JSON.stringify(edit)}`,
      );
    }
  }

  #checkEnd(revision: number, { edits, isConfirmed, isHarmful }: Change): void {
    const row = this.#machine.state.guards.get(String(revision));
    if (row === undefined || row.endedAt === null) return;
    this.#active.delete(revision);
    const { status, cause, shift } = row;
    if (shift !== null && (status === 'inconclusive' || status === 'undo-failed')) this.#stopped.push(...edits);
    const text = (): string => JSON.stringify(row);
    this.#violations.assert(!isConfirmed || shift !== null || status === 'confirmed', 'a confirmation holds', text);
    this.#violations.assert(!isHarmful || status === 'undone' || status === 'confirmed', 'harm is undone', text);
    this.#coverage.add(status === 'undone' ? `change undone: ${cause}` : `guard ended: ${status}`);
  }
}

const isSameField =
  (edit: Edit) =>
  ({ host, field }: Edit): boolean =>
    host === edit.host && field === edit.field;

type Routes = ReturnType<typeof routesOf>;

function editsOf(previous: Routes, next: Routes): Edit[] {
  return [...new Set([...previous, ...next].map(({ match }) => match.host ?? ''))].flatMap((host) =>
    (['pool', 'split'] as const).flatMap((field) => {
      const [before, after] = [previous, next].map((routes) =>
        JSON.stringify(routes.find(({ match }) => match.host === host)?.[field]),
      );
      return before === after ? [] : { host, field, before, after };
    }),
  );
}
