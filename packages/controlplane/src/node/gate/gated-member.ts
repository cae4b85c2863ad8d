/** The parts of a `Member` that the gate uses. */
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { ControlSettings } from '../../ports.ts';

export interface GateOptions {
  readonly settings: ControlSettings;
  /** The advertised addresses of this node. */
  readonly api: string;
  readonly raftAddress: string;
  readonly log: Logger;
  readonly onHalt: (error: unknown) => void;
}

export interface GatedMember {
  readonly host: ClusterHost;
  readonly options: GateOptions;
  /** True if the disk had no committed entries. */
  readonly blank: boolean;
  readonly tasks: { run(): void };
  readonly leaderTasks: { run(): void };
}
