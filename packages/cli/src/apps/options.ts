/** The options with which other commands act on apps. */
import { Argument, Option } from 'commander';
import type { GuardOptions } from '../guards/index.ts';
import type { DecisionOptions } from './decisions.ts';

export interface RollbackOptions extends GuardOptions, DecisionOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly exact?: boolean;
}

export interface ApplyOptions extends RollbackOptions {
  readonly expandEnv?: boolean;
  readonly commit?: string;
  readonly set?: string;
  readonly prune?: boolean;
  readonly force?: boolean;
  readonly strict?: boolean;
  readonly timeout: number;
  readonly generated?: Generated;
}

/** What `expose` adds to the options, because it builds its app from the cluster instead of reading a file. */
export interface Generated {
  readonly source: 'expose';
  /** The write fails unless the app, and a cluster's part beside it, are still as they were read. */
  readonly version: string;
  readonly revision: number;
  /** Further fields of the result in JSON. */
  readonly fields: object;
  /** Waits for what else the command needs, once the change is in effect. Returns its failures. */
  readonly settle: (revision: number) => Promise<readonly string[]>;
}

export const APP_NAME = /^[a-z0-9][a-z0-9-]*$/;

export const takeOverOption = (): Option =>
  new Option('--take-over', 'let an app take hosts, addresses, pools and certificates from what is no app');

export const appOption = (description: string): Option => new Option('--app <name>', `${description} (name or host)`);

export const appArgument = (): Argument => new Argument('[app]', 'show only this app (name or host)');
