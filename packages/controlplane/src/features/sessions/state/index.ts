/** Registers the tables and commands of session affinity with the replicated state machine. */
import { id } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { PIN_PARTITIONS_COUNT, SESSION_KEY_MAX_CHARS } from '../../../state/limits.ts';
import { Table } from '../../../state/table.ts';
import type { SessionsFeatureCommand } from './commands.ts';
import { PIN_WORDS } from './pin-codec.ts';
import { applyPinsClear, applyPinsDelete, applyPinsPut, sweepPins } from './pinning.ts';
import type { SessionsTables } from './tables.ts';

export const sessionsState: StateFeature<SessionsFeatureCommand, SessionsTables> = {
  tables: () => ({
    restingSlots: new Table('restingSlots'),
    pinSweeps: new Table('pinSweeps'),
  }),
  secrecy: { restingSlots: 'public', pinSweeps: 'public' },
  commands: {
    'pins.put': {
      level: 2,
      schema: null,
      apply: applyPinsPut,
      // The items contain session keys, and short keys are stored unhashed.
      redact: ({ v, type, items }) => ({ v, type, count: items.length / PIN_WORDS }),
    },
    'pins.delete': {
      level: 2,
      schema: commandSchema({ pool: id('Pool.'), session: Type.String({ maxLength: SESSION_KEY_MAX_CHARS }) }),
      apply: applyPinsDelete,
    },
    'pins.clear': {
      level: 2,
      schema: commandSchema({
        pool: id('Pool.'),
        backend: Type.Optional(id('Backend.')),
        partition: Type.Integer({ minimum: 0, maximum: PIN_PARTITIONS_COUNT - 1 }),
      }),
      apply: applyPinsClear,
    },
  },
  onTick: sweepPins,
};
