/** Registers the tables and commands of deployments with the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { id } from '@flotilla/shared/schema';
import { commandSchema, countField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table, withoutReason } from '../../../state/table.ts';
import { BackendSchema, type DeploymentsCommand, EndSchema, StartSchema } from './commands.ts';
import { mixedReleases } from './reads.ts';
import {
  applyBackend,
  applyEnd,
  applyForget,
  applyRevert,
  applyStart,
  endRestored,
  recordShift,
  review,
} from './records.ts';
import type { DeploymentRow, DeploymentsTables } from './tables.ts';

export { viewOf } from './reads.ts';
export type { DeploymentRow } from './tables.ts';

const level = LEVEL_OF.deployments;

export const deploymentsState: StateFeature<DeploymentsCommand, DeploymentsTables> = {
  tables: () => ({
    deployments: new Table<DeploymentRow>('deployments', withoutReason),
    openDeployments: new Table('openDeployments'),
    backendReleases: new Table('backendReleases'),
  }),
  secrecy: { deployments: 'public', openDeployments: 'public', backendReleases: 'public' },
  commands: {
    'deployment.start': { level, schema: commandSchema(StartSchema.properties), apply: applyStart },
    'deployment.end': { level, schema: commandSchema({ id: countField, ...EndSchema.properties }), apply: applyEnd },
    'deployment.backend': {
      level,
      schema: commandSchema({ pool: id('Pool.'), backend: id('Backend.'), ...BackendSchema.properties }),
      apply: applyBackend,
    },
    'deployment.revert': { level, schema: commandSchema({ id: countField }), apply: applyRevert },
    'deployment.forget': { level, schema: commandSchema({ pool: id('Pool.') }), apply: applyForget },
  },
  onTick: review,
  onNewCluster: endRestored,
  onShiftChanged: recordShift,
  onBackendRemoved({ backendReleases, meta }, key) {
    const row = backendReleases.get(key);
    if (row !== undefined) backendReleases.set(key, { ...row, removedAt: meta.logTimeMs });
  },
  holdOfBackend: ({ backendReleases }, key) => backendReleases.get(key)?.hold,
  routingPart: (state) => ({ mixedReleases: mixedReleases(state) }),
  check: ({ deployments, openDeployments }) =>
    [...openDeployments.keys()].flatMap((key) => (deployments.has(key) ? [] : `openDeployments: ${key} has no row`)),
};
