/** The runtime parts of all features. Features with replicated state are also listed in `state.ts`. */
import type { Feature } from '../node/feature.ts';
import { acme } from './acme/index.ts';
import { apps } from './apps/index.ts';
import { backendUsage } from './backend-usage/index.ts';
import { backups } from './backups/index.ts';
import { blocks } from './blocks/index.ts';
import { busiest } from './busiest/index.ts';
import { cache } from './cache/index.ts';
import { certificates } from './certificates/index.ts';
import { changeLog } from './change-log/index.ts';
import { commits } from './commits/index.ts';
import { configuration } from './configuration/index.ts';
import { credentials } from './credentials/index.ts';
import { deployments } from './deployments/index.ts';
import { discovery } from './discovery/index.ts';
import { enrollment } from './enrollment/index.ts';
import { explain } from './explain/index.ts';
import { guards } from './guards/index.ts';
import { health } from './health/index.ts';
import { load } from './load/index.ts';
import { localPaths } from './local-paths/index.ts';
import { locks } from './locks/index.ts';
import { logins } from './logins/index.ts';
import { membership } from './membership/index.ts';
import { memory } from './memory/index.ts';
import { notifications } from './notifications/index.ts';
import { overload } from './overload/index.ts';
import { permits } from './permits/index.ts';
import { plugins } from './plugins/index.ts';
import { probes } from './probes/index.ts';
import { problems } from './problems/index.ts';
import { providers } from './providers/index.ts';
import { limitUsage, quotas } from './quotas/index.ts';
import { sessions } from './sessions/index.ts';
import { sites } from './sites/index.ts';
import { steering } from './steering/index.ts';
import { steeringChecks } from './steering-checks/index.ts';
import { tickets } from './tickets/index.ts';
import { teams } from './teams/index.ts';
import { tokens } from './tokens/index.ts';
import { topology } from './topology/index.ts';
import { traces } from './traces/index.ts';
import { traffic } from './traffic/index.ts';
import { upgrades } from './upgrades/index.ts';
import { visits } from './visits/index.ts';

/** Routes, metrics and hooks follow this order. A feature must come after those whose services it needs in `attach`. */
export const FEATURES: readonly Feature[] = [
  membership,
  configuration,
  health,
  overload,
  discovery,
  traffic,
  sessions,
  certificates,
  credentials,
  tickets,
  steering,
  steeringChecks,
  sites,
  locks,
  backendUsage,
  blocks,
  explain,
  topology,
  traces,
  busiest,
  quotas,
  permits,
  limitUsage,
  load,
  logins,
  plugins,
  localPaths,
  acme,
  enrollment,
  providers,
  guards,
  deployments,
  commits,
  changeLog,
  upgrades,
  memory,
  cache,
  visits,
  backups,
  problems,
  notifications,
  tokens,
  teams,
  apps,
  probes,
];
