/** The options of `flotilla expose`. */
import type { GuardOptions } from '../guards/index.ts';
import type { Backends } from './pool.ts';

/** The options that describe the site. One that is absent leaves the app as it is. */
export interface SiteOptions extends Backends {
  /** A new virtual address with its prefix length, or the name or IP address of an existing one. */
  readonly address?: string;
  readonly httpPort?: number;
  readonly httpsPort?: number;
  readonly plainHttp?: boolean;
  /** The site does without the access rules that its backends have elsewhere. */
  readonly public?: boolean;
  /** The name of a certificate in the configuration. */
  readonly certificate?: string;
  /** Orders a certificate even if the name is not public. */
  readonly acme?: boolean;
  readonly acmeEmail?: string;
  readonly acmeDirectory?: string;
  /** The CA certificates that verify the ACME server. */
  readonly acmeCaPem?: string;
}

export interface ExposeOptions extends Omit<SiteOptions, 'acmeCaPem'>, GuardOptions {
  /** The long flags on the command line, without defaults and environment variables. */
  readonly typed: readonly string[];
  readonly acmeCa?: string;
  readonly timeout: number;
  readonly takeOver?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}
