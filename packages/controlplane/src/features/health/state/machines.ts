/**
 * Takes the provided endpoints of a dead machine out of their pools. Nodes probe each machine once, however many
 * endpoints it has, and a majority decides.
 *
 * A probe that a firewall drops looks like a dead machine. So a machine must have been up before it can go down, and a
 * pool keeps all its endpoints if none would be left.
 */
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { backendIds } from '../../configuration/state/index.ts';
import type { ObserveMachines } from './commands.ts';
import { MACHINE_TAG } from './machine-tag.ts';
import { observersOf, observes, requestHeartbeats } from './observer-sets.ts';
import type { MachineRow } from './tables.ts';
import { reviewBackend } from './verdict-review.ts';

const NEW_MACHINE: MachineRow = { verdict: 'unknown', reason: '', observations: [] };

export function machineAddress(machine: string): string {
  return machine.slice(machine.lastIndexOf(' ') + 1);
}

/** Returns undefined for a backend that is configured, or whose provider names no machine. */
export function machineOf(state: ReadonlyState, key: string): string | undefined {
  const row = state.backends.get(key);
  return row?.discovered === undefined ? undefined : row.config.tags[MACHINE_TAG];
}

/** Returns the backends of a pool that are on dead machines, or none if no other backend could take their traffic. */
export function lostBackends(state: ReadonlyState, pool: string, isDead: (machine: string) => boolean): string[] {
  const row = state.pools.get(pool);
  const lost: string[] = [];
  let hasSurvivor = false;
  for (const id of row === undefined ? [] : backendIds(state, row)) {
    const key = backendKey(pool, id);
    const machine = machineOf(state, key);
    if (machine !== undefined && isDead(machine)) lost.push(id);
    else hasSurvivor ||= state.backends.get(key)?.config.state === 'enabled';
  }
  return hasSurvivor ? lost : [];
}

export function applyObserveMachines(context: Context, { node, observations }: ObserveMachines): CommandResult {
  const { state } = context;
  if (!state.members.has(node)) return refuse(context, 'NOT_FOUND', `there is no member ${node}`);
  const used = new Set(Array.from(state.backends.keys(), (key) => machineOf(state, key)));
  for (const machine of state.machines.sortedKeys()) if (!used.has(machine)) state.machines.delete(machine);
  for (const { machine, ...result } of observations) {
    if (!used.has(machine) || !observes(state, node, machine)) continue;
    const row = state.machines.get(machine) ?? NEW_MACHINE;
    const all = [...row.observations.filter((other) => other.node !== node), { node, ...result }];
    state.machines.set(machine, { ...row, observations: all.sort((a, b) => byCodeUnit(a.node, b.node)) });
    requestHeartbeats(context, machine, result.ok);
  }
  reviewMachines(context);
  return ok(context, true);
}

export function dropMachineObservations(
  { state }: Context,
  isDropped: (node: string, machine: string) => boolean,
): void {
  for (const [machine, row] of state.machines.entries()) {
    const observations = row.observations.filter(({ node }) => !isDropped(node, machine));
    if (observations.length < row.observations.length) state.machines.set(machine, { ...row, observations });
  }
}

/** Call this after the observations or the voters have changed. */
export function reviewMachines(context: Context): void {
  const { state } = context;
  let affectsBackends = false;
  for (const [machine, row] of state.machines.entries()) {
    const next = nextRow(machine, row, observersOf(state, machine));
    if (next.verdict === row.verdict) continue;
    state.machines.set(machine, next);
    affectsBackends ||= row.verdict !== 'unknown';
  }
  if (affectsBackends) for (const pool of state.endpoints.sortedKeys()) reviewOutages(context, pool);
}

function nextRow(machine: string, row: MachineRow, voters: ReadonlySet<string>): MachineRow {
  const votes = row.observations.filter(({ node }) => voters.has(node));
  const failures = votes.filter((vote) => !vote.ok);
  const [first] = failures;
  if (2 * (votes.length - failures.length) > voters.size) return { ...row, verdict: 'up', reason: '' };
  if (first === undefined || 2 * failures.length <= voters.size || row.verdict === 'unknown') return row;
  // `reviewOutages` tells machines apart by this text, so every wording must name the machine.
  const reason = `${failures.length} of ${voters.size} observers see the machine ${machine} down; ${first.node}: ${first.detail}`;
  return { ...row, verdict: 'down', reason };
}

/** Call this after the endpoints of a pool or the verdict on one of their machines have changed. */
export function reviewOutages(context: Context, pool: string): void {
  const { state } = context;
  const row = state.pools.get(pool);
  if (row === undefined || state.machines.size === 0) return;
  const lost = new Set(lostBackends(state, pool, (machine) => state.machines.get(machine)?.verdict === 'down'));
  for (const id of backendIds(state, row)) {
    const key = backendKey(pool, id);
    const verdict = state.verdicts.get(key);
    const outage = lost.has(id) ? state.machines.get(machineOf(state, key) ?? '')?.reason : undefined;
    if (verdict === undefined || verdict.outage === outage) continue;
    const { outage: _previous, ...rest } = verdict;
    state.verdicts.set(key, outage === undefined ? rest : { ...rest, outage });
    reviewBackend(context, key);
  }
}
