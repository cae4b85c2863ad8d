/** The replicated state of the cluster: commands in, results and changes out. Entry for the cluster host and the simulator. */
export { type Ahead, findAhead } from './ahead.ts';
export { type Backup, BACKUP_KIND, BACKUP_VERSION, captureBackup, restoreBackup } from './backup.ts';
export { checkState } from './check-state.ts';
export { decodeCommand, encodeCommand } from './codec.ts';
export type * from './commands.ts';
export { type ConfigChange, type ConfigDiff, type ConfigImpact, diffConfig } from './diff.ts';
export { discoveredId, discoverySource, readDiscover } from './discovery.ts';
export { dnsSerial, propagationMs, resolversKeepMs, routersKeepMs } from './dns.ts';
export { fenceText, readFence } from './fence.ts';
export { featureLevel } from '../limits.ts';
export {
  CALL_KEY_LEVEL,
  clusterLevel,
  commandLevel,
  IF_ABSENT_LEVEL,
  KEEP_LEVEL,
  raisableLevel,
  RELEASED_LEVEL,
} from './features.ts';
export { type HealthNow, readHealthNow } from './health-now.ts';
export { healFault, recentlyHealed } from './healing.ts';
export { readConfigAt } from './history.ts';
export { differences } from './inspect.ts';
export { KINDS } from './kinds.ts';
export { isAddressLease, leaseEndMs, leaseFreeMs, withSlackMs } from './leases.ts';
export { addressLease, foreignPlace, heldAddresses, planAddresses, standInOf } from './steering-plan.ts';
export * from './limits.ts';

export { announceFault, interlock } from './members.ts';
export type { ConfigCommand, ResourceCommand } from './planned.ts';
export { diffOfRevision, type Preview, previewConfigCommand } from './preview.ts';
export { PIN_WORDS } from './pin-codec.ts';
export * from './pin-reads.ts';
export * from './reads.ts';
export { captureState, readSnapshotHeader } from './snapshot.ts';
export type * from './result.ts';
export { readRollback } from './rollback.ts';
export { planConfigCommand } from './config-commands.ts';
export type { ConfigPlan } from './config-plan.ts';
export { type Intent, keepCurrent } from './keep-current.ts';
export { backendDelta, compileRouting } from './routing.ts';
export type * from './rows.ts';
export { type Applied, ClusterStateMachine, type MachineOptions } from '../state-machine.ts';
export { backendIds, backendKey, type Meta, type ReadonlyState, type ReadonlyTable } from './state.ts';
