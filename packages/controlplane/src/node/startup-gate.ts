/**
 * Whether this node has its state yet, and what everybody hears who asks for it before: half a state would answer wrongly.
 */
import { FlotillaError } from '@flotilla/shared';
import type { Session } from './member.ts';
import type { ClusterHost } from '../host/cluster-host.ts';

export interface OpeningOptions {
  readonly session: () => Session | null;
  /** What the start waits for. */
  readonly progress: () => string;
  /** There is no state on the disk that it could wait for. */
  readonly unformed: () => boolean;
  /** What a node waits for whose disk is full; '' for all others. */
  readonly fullDisk: () => string;
}

export class Opening {
  readonly #options: OpeningOptions;
  stopping = false;

  constructor(options: OpeningOptions) {
    this.#options = options;
  }

  host(): ClusterHost {
    const session = this.session;
    if (this.stopping) throw new FlotillaError('STOPPING', 'this node is stopping');
    if (this.fullDisk !== '') throw new FlotillaError('DISK_FULL', this.fullDisk);
    if (session === null) throw this.#notOpen();
    if (session.healing.fence !== null) throw new FlotillaError('QUARANTINED', session.healing.text);
    return session.host;
  }

  /** Null until its state is complete: what is asked of half a state would be answered wrongly. */
  get session(): Session | null {
    const session = this.#options.session();
    return session?.opened === true ? session : null;
  }

  get fullDisk(): string {
    return this.#options.fullDisk();
  }

  get progress(): string {
    if (this.fullDisk !== '') return this.fullDisk;
    return this.#options.session()?.progress ?? this.#options.progress();
  }

  /** There is no state on the disk that could be taken for empty. */
  get blank(): boolean {
    return this.#options.session()?.blank ?? this.#options.unformed();
  }

  refuseUnopened(): void {
    if (this.session === null && !this.stopping) throw this.#notOpen();
  }

  #notOpen(): FlotillaError {
    if (this.blank) return new FlotillaError('NO_LEADER', `this node is not in a cluster yet: ${this.progress}`);
    return new FlotillaError('NO_LEADER', `this node is still starting: ${this.progress}`, {
      hint: 'Nothing was changed. Try again in a second, or use another node.',
    });
  }
}
