/** The interface between the replicated state machine and the pure part of a feature. `features/state.ts` lists the features. */
import type { RoutingSnapshot } from '@flotilla/shared';
import type { TSchema } from 'typebox';
import type { ChangeSet } from './change-set.ts';
import type { Command } from './commands.ts';
import type { Context } from './context.ts';
import type { CommandResult } from './result.ts';
import type { AuditRow } from './rows.ts';
import type { SecrecyOf } from './secrecy.ts';
import type { ReadonlyState, State } from './state.ts';

export interface CommandDefinition<C> {
  /** The feature level that the cluster needs for this command. The default is the first level. */
  readonly level?: number;
  /** Null if the command has its own binary encoding, whose decoder validates it. */
  readonly schema: TSchema | null;
  readonly binary?: {
    /** No other command may start with this byte, whether encoded as JSON or MessagePack. */
    readonly firstByte: number;
    readonly encode: (command: C) => Uint8Array;
    /** Returns an error message if the bytes are invalid. Must not throw. */
    readonly decode: (bytes: Uint8Array) => C | string;
  };
  /**
   * A shortcut for the usual MessagePack layout of a frequent command. It must return either null, or exactly what
   * decoding with the schema returns at every feature level.
   */
  readonly decodeUsual?: (bytes: Uint8Array) => C | null;
  /** Must be deterministic, must not throw, and must change nothing if it rejects the command. */
  readonly apply: (context: Context, command: C) => CommandResult;
  /**
   * Returns the command without its secrets, for printing the log. If it is missing and the feature has a table that is
   * not public, only the type and the author are printed.
   */
  readonly redact?: (command: C) => object;
  /** Removes what the proposer added to a client's request, so that a retry still matches its idempotency key. */
  readonly asRequested?: (command: C) => C;
}

/**
 * Hooks run in the order in which the features are listed. They change replicated state, so that order must stay the same.
 * A feature that others must react to adds its own hooks by declaration merging, and calls them with `callHooks`.
 */
export interface StateHooks {
  /** Called before log time moves forward to `nextMs`. */
  readonly beforeTimeAdvances?: (state: State, nextMs: number) => void;
  /** Called outside the log, when a restore or recovery creates a cluster from this state. */
  readonly onNewCluster?: (state: State, nowMs: number) => void;
  /** Called after every command that could be decoded, even if it was rejected. */
  readonly afterCommand?: (state: State, changes: ChangeSet) => void;
  /** Called after the feature level has risen from `previous`, possibly by several levels. */
  readonly onLevelRaised?: (context: Context, previous: number) => void;
  /** Called about once a second. `isAfterGap` is true if ticks were missing, for example because there was no leader. */
  readonly onTick?: (context: Context, isAfterGap: boolean) => void;
  /** Recomputes the feature's part of `state.derived` after a snapshot or backup was restored. */
  readonly rebuildDerived?: (state: State) => void;
  /** Returns a message for each violated invariant of the feature's tables. Only tests and the simulator call it. */
  readonly check?: (state: ReadonlyState) => string[];
  /** Called after the row of a member was deleted. */
  readonly onMemberRemoved?: (context: Context, id: string) => void;
  /** The names of the addresses that a member must hand over before its connections are drained. */
  readonly heldAddresses?: (state: ReadonlyState, id: string) => string[];
  /** Whether the session keys of a pool may be secret, whatever its current affinity is. */
  readonly hasSecretSessions?: (state: ReadonlyState, pool: string) => boolean;
  /** The rows of the audit trail that the feature keeps in a table of its own. */
  readonly auditRows?: (state: ReadonlyState) => readonly AuditRow[];
  /** What the feature's tables add to the size of the configuration. See `host/size-limit.ts`. */
  readonly configurationBytes?: (state: ReadonlyState) => number;
  /** The feature's own fields of a routing snapshot. Set `changes.routingPart` to publish them again. */
  readonly routingPart?: (state: ReadonlyState) => Partial<RoutingSnapshot>;
}

type Hook<K extends keyof StateHooks> = Extract<StateHooks[K], (...args: never[]) => unknown>;

/** Calls a hook of every feature that has it, and returns the results. */
export function callHooks<K extends keyof StateHooks>(
  { hooks }: Pick<ReadonlyState, 'hooks'>,
  name: K,
  ...args: Parameters<Hook<K>>
): ReturnType<Hook<K>>[] {
  return (hooks.get(name) ?? []).map((hook) => hook(...args) as ReturnType<Hook<K>>);
}

/** `C` is the union of the feature's commands, and `T` is the interface of its tables. */
export interface StateFeature<C extends Command, T> extends StateHooks {
  /** Creates the empty tables. The name of a table must equal its key. */
  readonly tables: () => T;
  /** Whether each table holds secrets, and how to remove them. */
  readonly secrecy: SecrecyOf<T>;
  readonly commands: { readonly [K in C['type']]: CommandDefinition<Extract<C, { readonly type: K }>> };
}
