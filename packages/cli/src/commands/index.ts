/** Lists all commands, in the groups and the order of `help --all` and the manual page. */
import type { Command } from 'commander';
import { appsCommand } from '../apps/index.ts';
import { completionCommand } from '../completion/index.ts';
import { demoCommand } from '../demo/index.ts';
import { doctorCommand } from '../doctor/index.ts';
import { exposeCommand, proxyCommand } from '../expose/index.ts';
import { abortCommand, confirmCommand, guardsCommand, shiftCommand } from '../guards/index.ts';
import { importCommand } from '../import/index.ts';
import { IS_CLONE } from '../invocation.ts';
import { initCommand, joinCommand, joinTokenCommand } from '../setup/index.ts';
import { sitesCommand } from '../sites/index.ts';
import { topCommand } from '../top/index.ts';
import { certsCommand } from './certificates/certs.ts';
import { rotateCommand } from './certificates/rotate.ts';
import { applyCommand, diffCommand } from './configuration/apply.ts';
import { deleteCommand, getCommand, routeCommand, weightCommand } from './configuration/config.ts';
import { auditCommand, historyCommand } from './configuration/history.ts';
import { rollbackCommand } from './configuration/rollback.ts';
import { schemaCommand } from './configuration/schema.ts';
import { secretsCommand } from './configuration/secrets.ts';
import { tokensCommand } from './configuration/tokens.ts';
import { validateCommand } from './configuration/validate.ts';
import { healthCommand, leaderCommand, membersCommand, sessionsCommand, statusCommand } from './inspect/cluster.ts';
import { eventsCommand } from './inspect/events.ts';
import { explainCommand } from './inspect/explain.ts';
import { failuresCommand } from './inspect/failures.ts';
import { problemsCommand } from './inspect/problems.ts';
import { providersCommand } from './inspect/providers.ts';
import { steeringCommand } from './inspect/steering.ts';
import { traceCommand } from './inspect/trace.ts';
import { watchCommand } from './inspect/watch.ts';
import { backendSetupCommand } from './operations/backend-setup.ts';
import { blockCommand, blocksCommand, unblockCommand } from './operations/block.ts';
import { deployCommand } from './operations/deploy/command.ts';
import { lockCommand } from './operations/lock.ts';
import { mayStopCommand } from './operations/may-stop.ts';
import { backendCommand, nodeCommand } from './operations/node.ts';
import { notifyCommand } from './operations/notify.ts';
import {
  backupCommand,
  drainCommand,
  maintenanceCommand,
  transferCommand,
  undrainCommand,
} from './operations/operate.ts';
import { purgeCommand } from './operations/purge.ts';
import { rollingRestartCommand } from './operations/rolling-restart.ts';
import { upgradeCommand } from './operations/upgrade.ts';
import { votersCommand } from './operations/voters.ts';
import { logCommand } from './recovery/log.ts';
import { recoverCommand } from './recovery/recover.ts';
import { restoreCommand } from './recovery/restore.ts';
import { useShortHelp } from './short-help.ts';
import { benchCommand, simCommand } from './tools/develop.ts';
import { manCommand } from './tools/man.ts';
import { versionCommand } from './tools/version.ts';

const DEVELOP = 'Develop Flotilla:';
const OTHER = 'Other commands:';

const GROUPS: Readonly<Record<string, readonly ((program: Command) => Command)[]>> = {
  'Get started:': [
    proxyCommand,
    initCommand,
    joinCommand,
    joinTokenCommand,
    exposeCommand,
    importCommand,
    doctorCommand,
    demoCommand,
  ],
  'Inspect the cluster:': [
    statusCommand,
    problemsCommand,
    eventsCommand,
    topCommand,
    healthCommand,
    membersCommand,
    leaderCommand,
    steeringCommand,
    sitesCommand,
    providersCommand,
    sessionsCommand,
    watchCommand,
  ],
  'Find requests:': [explainCommand, traceCommand, failuresCommand],
  'Refuse clients:': [blockCommand, blocksCommand, unblockCommand],
  'Change the configuration:': [
    appsCommand,
    getCommand,
    applyCommand,
    diffCommand,
    validateCommand,
    schemaCommand,
    deleteCommand,
    routeCommand,
    weightCommand,
    shiftCommand,
    certsCommand,
    secretsCommand,
    notifyCommand,
  ],
  'Give access:': [tokensCommand],
  'Review and undo changes:': [
    historyCommand,
    auditCommand,
    rollbackCommand,
    guardsCommand,
    confirmCommand,
    abortCommand,
  ],
  'Operate nodes and backends:': [
    nodeCommand,
    deployCommand,
    purgeCommand,
    drainCommand,
    undrainCommand,
    maintenanceCommand,
    mayStopCommand,
    rollingRestartCommand,
    upgradeCommand,
    rotateCommand,
    transferCommand,
    votersCommand,
    backendSetupCommand,
  ],
  'Back up and recover:': [backupCommand, restoreCommand, recoverCommand, logCommand],
  [DEVELOP]: [simCommand, benchCommand],
  [OTHER]: [lockCommand, backendCommand, versionCommand, completionCommand, manCommand],
};

export function addCommands(program: Command, isClone = IS_CLONE): void {
  for (const [heading, commands] of Object.entries(GROUPS)) {
    // An installed package contains neither the simulator nor the benchmarks.
    const hidden = heading === DEVELOP && !isClone;
    for (const create of commands) program.addCommand(create(program).helpGroup(heading), { hidden });
  }
  program.commandsGroup(OTHER).helpCommand(true);
  useShortHelp(program);
}
