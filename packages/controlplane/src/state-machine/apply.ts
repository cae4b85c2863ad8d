/**
 * Applies one log entry to the state: total and deterministic. Whatever the bytes, it answers a result, and a refused command
 * changes nothing but the index and the time that every entry brings.
 */
import type { Entry } from '@flotilla/raft';
import { STATE_FEATURES } from '../features/state.ts';
import type { ChangeSet } from '../state/change-set.ts';
import type { Command, CommandType } from '../state/commands.ts';
import { type Context, refuse } from '../state/context.ts';
import { clusterLevel } from '../state/feature-level.ts';
import type { CommandRefused, CommandResult } from '../state/result.ts';
import type { State } from '../state/state.ts';
import { decodeCommand } from './codec.ts';
import { findOutcome, keepOutcome } from './outcomes.ts';
import { commandLevel, COMMANDS } from './registry.ts';

const TIME_HOOKS = STATE_FEATURES.flatMap((feature) => feature.beforeTimeAdvances ?? []);
const COMMAND_HOOKS = STATE_FEATURES.flatMap((feature) => feature.afterCommand ?? []);

/** Every entry moves the index and the time, also those that carry no command. */
export function advance(state: State, entry: Pick<Entry, 'index' | 'stampMs'>): void {
  state.meta.index = entry.index;
  for (const hook of TIME_HOOKS) hook(state, entry.stampMs);
  if (entry.stampMs > state.meta.logTimeMs) state.meta.logTimeMs = entry.stampMs;
}

/** The command in an entry of kind `normal`, after `advance`. */
export function applyCommandBytes(state: State, data: Uint8Array, changes: ChangeSet): CommandResult {
  const decoded = decodeCommand(data, clusterLevel(state));
  const { index } = state.meta;
  if (!decoded.ok) return refuse({ state, index }, 'BAD_REQUEST', decoded.message, decoded.details);
  const result = heldBack({ state, index }, decoded.command.type) ?? applyCommand(state, decoded.command, changes);
  for (const hook of COMMAND_HOOKS) hook(state, changes);
  return result;
}

function applyCommand(state: State, command: Command, changes: ChangeSet): CommandResult {
  const { index, logTimeMs: timeMs } = state.meta;
  const { author = '', source = '', type: action } = command;
  const context: Context = { state, index, timeMs, changes, author, source, action };
  if (command.key === undefined) return dispatch(context, command);
  const earlier = findOutcome(context, command.key, command);
  if (earlier !== null) return earlier;
  const result = dispatch(context, command);
  keepOutcome(context, command.key, command, result);
  return result;
}

/** Rejects a command that needs a higher feature level. The rejection is not stored, because older versions would not store it. */
function heldBack(context: Pick<Context, 'state' | 'index'>, type: CommandType): CommandRefused | null {
  const level = clusterLevel(context.state);
  if (commandLevel(type) <= level) return null;
  const message = `${type} needs feature level ${commandLevel(type)}, the cluster has ${level} until every member runs a version that knows it`;
  return refuse(context, 'CONFLICT', message);
}

function dispatch(context: Context, command: Command): CommandResult {
  return COMMANDS[command.type].apply(context, command);
}
