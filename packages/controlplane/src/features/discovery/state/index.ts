/** What DNS discovery adds to the replicated state machine. */
import { closed, DISCOVERED_MAX_COUNT, id, sparse } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { backendKey } from '../../../state/state.ts';
import { Table } from '../../../state/table.ts';
import { isDiscovered } from '../../configuration/state/index.ts';
import type { DiscoveryPut } from './commands.ts';
import { applyDiscovery, discoveredBy, expireRetainedOverrides, reconcileDiscoveredBackends } from './discovery.ts';
import type { DiscoveryTables } from './tables.ts';

const srvNumber = Type.Integer({ minimum: 0, maximum: 65_535 });

export const discoveryState: StateFeature<DiscoveryPut, DiscoveryTables> = {
  tables: () => ({
    discoveries: new Table('discoveries'),
    absentees: new Table('absentees'),
  }),
  secrecy: { discoveries: 'public', absentees: 'public' },
  commands: {
    'discovery.put': {
      level: 4,
      schema: commandSchema({
        pool: id('Pool.'),
        source: textField,
        items: Type.Optional(
          Type.Array(closed({ address: textField, priority: srvNumber, weight: srvNumber }), {
            maxItems: DISCOVERED_MAX_COUNT,
          }),
        ),
        fault: textField,
        absenceMs: sparse(11, Type.Integer({ minimum: 1 })),
      }),
      apply: applyDiscovery,
    },
  },
  onTick: expireRetainedOverrides,
  onPoolChanged: reconcileDiscoveredBackends,
  discoveredIds: ({ discoveries }, pool) => discoveries.get(pool)?.backends,
  discoveredBy,
  check: (state) =>
    [...state.discoveries.entries()]
      .flatMap(([pool, { backends }]) => backends.map((id) => backendKey(pool, id)))
      .flatMap((key) => (isDiscovered(state, key) ? [] : `${key} is not discovered`)),
};
