/** Changes apps as the API does, but directly on a state machine, without admission and without a network. */
import { type AppDetail, FlotillaError } from '@flotilla/shared';
import type { GuardSettings } from '@flotilla/shared/schema';
import type { CommandOk } from '../../../state-machine/index.ts';
import { type TestCommand, TestLog } from '../../../state-machine/testing/log.ts';
import { canonicalConfig } from '../../configuration/index.ts';
import { type ConfigCommand, planDeltaRows } from '../../configuration/state/index.ts';
import type { NodePorts } from '../resources/client-ports.ts';
import { affectedBy, effectsOfProposal, judgeCommand, refuseAffected } from '../gate/gate.ts';
import { keepApps } from '../cluster-file/keep-apps.ts';
import { maintenanceFilter, type MaintenancePage } from '../resources/maintenance.ts';
import { invalidApps, parseApp } from '../input/parse.ts';
import {
  type Proposal,
  proposeApps,
  proposeDeletion,
  proposeMaintenance,
  refuseUndecided,
} from '../planning/proposal.ts';
import { proposeRollback } from '../planning/rollback.ts';
import { basisOf } from '../state/basis.ts';
import { liveApps } from '../state/rows.ts';
import type { Options } from '../planning/target.ts';
import { describeApp } from '../views.ts';

export interface AppLogOptions extends Pick<Options, 'edits' | 'exact' | 'source' | 'set'> {
  readonly takeOver?: boolean;
  readonly changeApps?: string;
  readonly guard?: GuardSettings;
  readonly author?: string;
}

export class AppLog extends TestLog {
  node: NodePorts = { nodeId: 'n1', portOffset: 0 };

  constructor(level?: number) {
    super(level);
    this.join('n1');
  }

  get names(): string[] {
    return liveApps(this.state)
      .map(({ name }) => name)
      .toSorted();
  }

  /** Throws if the state machine rejects the command. */
  must(command: TestCommand): CommandOk {
    const result = this.run(command);
    if (!result.ok) throw new FlotillaError(result.code, result.message, { details: result.details });
    return result;
  }

  /** Like a dry run. */
  propose(files: object | readonly object[], options: AppLogOptions = {}): Proposal {
    const wishes = [files].flat().map((file, at) => {
      const parsed = parseApp(file);
      if (!parsed.ok) throw invalidApps(parsed.errors);
      return { ...parsed.value, warnings: parsed.warnings, prefix: Array.isArray(files) ? `apps[${at}]` : '' };
    });
    return proposeApps(this.state, wishes, this.#options(options));
  }

  commandOf(proposal: Proposal, { guard, author = 'ann' }: AppLogOptions = {}): TestCommand {
    const { records, delta, summary } = proposal;
    const basis = basisOf(this.state, proposal);
    return { type: 'app.change', records, delta, summary, basis, request: '', author, ...(guard && { guard }) };
  }

  #options(options: AppLogOptions = {}): Options {
    return { ...options, node: this.node };
  }

  #commit(proposal: Proposal, options: AppLogOptions): Proposal & CommandOk {
    refuseUndecided(proposal, options);
    const effects = effectsOfProposal(this.state, proposal, planDeltaRows(this.state, proposal.delta));
    refuseAffected(affectedBy(effects, options.changeApps));
    return { ...proposal, ...this.must(this.commandOf(proposal, options)) };
  }

  apply(files: object | readonly object[], options: AppLogOptions = {}) {
    return this.#commit(this.propose(files, options), options);
  }

  delete(name: string, options: AppLogOptions = {}) {
    return this.#commit(proposeDeletion(this.state, name, this.#options(options)), options);
  }

  rollBack(name: string, revision?: number, options: AppLogOptions = {}) {
    return this.#commit(proposeRollback(this.state, name, revision, this.#options(options)), options);
  }

  setMaintenance(name: string, page: MaintenancePage | null) {
    return this.#commit(proposeMaintenance(this.state, name, page && maintenanceFilter(page), this.#options()), {});
  }

  /** Replaces the configuration with `keep=apps`. */
  applyCluster(file: object, changeApps?: string) {
    const { document, kept, ifApps } = keepApps(this.state, canonicalConfig(file));
    return { kept, ...this.write({ type: 'config.replace', document, ifApps }, changeApps) };
  }

  /** Like `must`, but the command has to pass the gate of apps. */
  write(command: TestCommand, changeApps?: string) {
    const affectedApps = judgeCommand(this.state, { v: 1, ...command } as ConfigCommand, { changeApps });
    refuseAffected(affectedApps);
    return { affectedApps, ...this.must(command) };
  }

  describe(name: string): AppDetail {
    return describeApp(this.state, name, this.node);
  }
}
