/** What the parts of a deployment share. */
import { EXIT } from '@flotilla/shared';
import { CliError } from '../../../cli-error.ts';
import type { ApiClient } from '../../../client/index.ts';
import type { OutputFormat } from '../../../output/index.ts';
import type { Ledger } from './ledger.ts';
import type { ProbeOptions } from '../../../releases/index.ts';

export interface DeployOptions extends ProbeOptions {
  readonly minInService: number;
  readonly parallel: number;
  readonly drainTimeout?: number;
  readonly strict?: boolean;
  readonly timeout: number;
  /** True if the user has set `timeout`, which then also applies to a server that seems to have crashed. */
  readonly hasOwnTimeout?: boolean;
  readonly watch?: number;
  readonly requireHealthy?: boolean;
  readonly only?: readonly string[];
  /** A shell command that tests each new server. */
  readonly check?: string;
}

export interface DeployContext {
  readonly client: ApiClient;
  readonly format: OutputFormat;
  readonly pool: string;
  readonly options: DeployOptions;
  /** Throws after a signal or the loss of a lock. */
  readonly checkpoint: () => void;
  /** Locks those of the pools that are not locked yet, in this order. */
  readonly lock: (pools: readonly string[]) => Promise<void>;
  /** Records the start of the deployment. Call it once its pools are locked. */
  readonly openLedger: (pools: readonly string[]) => Promise<Ledger>;
  /** Resolves to the exit code of the user's command, or of `args`. Unless `onRun` is called, the server is untouched. */
  readonly runCommand: (env: NodeJS.ProcessEnv, onRun: () => void, args?: readonly string[]) => Promise<number>;
}

export const failure = (message: string): CliError => new CliError(EXIT.failure, message);

/** Ends a deployment whose release is worse than the previous one. */
export class Rejection extends CliError {
  readonly reason: string;

  constructor(message: string, reason: string) {
    super(EXIT.failure, message);
    this.reason = reason;
  }
}

/** Unlike `Promise.all`, this lets all work end before it throws, so that the caller can clean up. */
export async function settleAll<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
