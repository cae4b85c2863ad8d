/**
 * The envelope of all log commands, and the commands of the core. Each feature declares its own in `state/commands.ts`.
 *
 * A node rejects a command whose version or type it does not know, and changes nothing. It also rejects a known command
 * until the cluster has reached the command's feature level: see `feature-level.ts`.
 */

/** Carried by every command. */
export interface Envelope {
  readonly v: 1;
  /** The API token's name, or `node:n1` for commands that a node proposes itself. */
  readonly author?: string;
  /** The origin of the request, e.g. the client's address. */
  readonly source?: string;
  /** Idempotency key. For a day, repeating the command with the same author and key returns the stored result. */
  readonly key?: string;
}

/** Proposed by the leader about once a second, so that log time advances in an idle cluster. */
export interface Tick extends Envelope {
  readonly type: 'tick';
}

/** Proposed by the leader once every member has announced the level; see feature-level.ts. */
export interface FeaturesRaise extends Envelope {
  readonly type: 'features.raise';
  readonly level: number;
}

export type CoreCommand = Tick | FeaturesRaise;

/** Each feature adds the union of its commands by declaration merging. */
export interface CommandsByFeature {
  readonly core: CoreCommand;
}

export type Command = CommandsByFeature[keyof CommandsByFeature];

export type CommandType = Command['type'];
