/** Registers all commands. `help-groups.ts` decides where the help lists them. */
import type { Command } from 'commander';
import { registerBackendSetup } from './commands/backend-setup.ts';
import { registerCerts } from './commands/certs.ts';
import { registerCompletion } from './commands/completion.ts';
import { registerCluster } from './commands/cluster.ts';
import { registerConfig } from './commands/config.ts';
import { registerDevelop } from './commands/develop.ts';
import { registerDemo } from './commands/demo.ts';
import { registerDoctor } from './commands/doctor.ts';
import { registerExplain } from './commands/explain.ts';
import { registerExpose } from './commands/expose.ts';
import { registerFailures } from './commands/failures.ts';
import { registerImport } from './commands/import.ts';
import { registerInit } from './commands/init.ts';
import { registerJoin } from './commands/join.ts';
import { registerLock } from './commands/lock.ts';
import { registerLog } from './commands/log.ts';
import { registerMan } from './commands/man.ts';
import { registerMembers } from './commands/members.ts';
import { registerNode } from './commands/node.ts';
import { registerOperate } from './commands/operate.ts';
import { registerProviders } from './commands/providers.ts';
import { registerProxy } from './commands/proxy.ts';
import { registerRecover } from './commands/recover.ts';
import { registerRestore } from './commands/restore.ts';
import { registerRollingRestart } from './commands/rolling-restart.ts';
import { registerRotate } from './commands/rotate.ts';
import { registerSchema } from './commands/schema.ts';
import { registerSecrets } from './commands/secrets.ts';
import { registerSteering } from './commands/steering.ts';
import { registerTop } from './commands/top.ts';
import { registerTrace } from './commands/trace.ts';
import { registerValidate } from './commands/validate.ts';
import { registerVersion } from './commands/version.ts';
import { registerWatch } from './commands/watch.ts';
import { groupCommands } from './help-groups.ts';
import { addOldSpellings } from './old-spellings.ts';
import { rootCommand } from './root-command.ts';

export function buildProgram(): Command {
  return rootCommand([
    registerProxy,
    registerInit,
    registerJoin,
    registerExpose,
    registerImport,
    registerDoctor,
    registerDemo,
    registerNode,
    registerCluster,
    registerMembers,
    registerConfig,
    registerValidate,
    registerSchema,
    registerOperate,
    registerExplain,
    registerWatch,
    registerTrace,
    registerFailures,
    registerSteering,
    registerProviders,
    registerBackendSetup,
    registerLock,
    registerCerts,
    registerSecrets,
    registerLog,
    registerRecover,
    registerRestore,
    registerRollingRestart,
    registerRotate,
    registerTop,
    registerDevelop,
    registerVersion,
    registerCompletion,
    registerMan,
    addOldSpellings,
    groupCommands,
  ]);
}
