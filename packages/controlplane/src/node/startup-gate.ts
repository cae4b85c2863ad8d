/** Keeps API requests away from the replicated state until it is complete, because a partial state would give wrong results. */
import { FlotillaError } from '@flotilla/shared';
import type { Member } from './member.ts';
import type { ClusterHost } from '../host/cluster-host.ts';

export interface StartupGateOptions {
  readonly member: () => Member | null;
  /** Describes the current startup step. */
  readonly progress: () => string;
  /** True if the disk has no cluster data yet. */
  readonly unformed: () => boolean;
  /** Describes what the node is waiting for if its disk is full, otherwise ''. */
  readonly fullDisk: () => string;
}

export class StartupGate {
  readonly #options: StartupGateOptions;
  stopping = false;

  constructor(options: StartupGateOptions) {
    this.#options = options;
  }

  host(): ClusterHost {
    const member = this.member;
    if (this.stopping) throw new FlotillaError('STOPPING', 'this node is stopping');
    if (this.fullDisk !== '') throw new FlotillaError('DISK_FULL', this.fullDisk);
    if (member === null) throw this.#notOpen();
    for (const hooks of member.hooks) hooks.checkAvailable?.();
    return member.host;
  }

  /** The member, or null until its state is complete. */
  get member(): Member | null {
    const member = this.#options.member();
    return member?.opened === true ? member : null;
  }

  get fullDisk(): string {
    return this.#options.fullDisk();
  }

  get progress(): string {
    if (this.fullDisk !== '') return this.fullDisk;
    return this.#options.member()?.progress ?? this.#options.progress();
  }

  /** True if the disk has no state, so that an empty response cannot hide existing data. */
  get blank(): boolean {
    return this.#options.member()?.blank ?? this.#options.unformed();
  }

  refuseUnopened(): void {
    if (this.member === null && !this.stopping) throw this.#notOpen();
  }

  #notOpen(): FlotillaError {
    if (this.blank) return new FlotillaError('NO_LEADER', `this node is not in a cluster yet: ${this.progress}`);
    return new FlotillaError('NO_LEADER', `this node is still starting: ${this.progress}`, {
      hint: 'Nothing was changed. Try again in a second, or use another node.',
    });
  }
}
