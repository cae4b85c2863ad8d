/** Registers the tables and commands of session affinity with the replicated state machine. */
import { id } from '@flotilla/shared/schema';
import Type from 'typebox';
import { recordEarlierCookiePools } from '../../../migrations/sessions/cookie-pools.ts';
import { commandSchema } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { PIN_PARTITIONS_COUNT, SESSION_KEY_MAX_CHARS } from '../../../state/limits.ts';
import { Table } from '../../../state/table.ts';
import type { SessionsFeatureCommand } from './commands.ts';
import { decodePinsPut, encodePinsPut, PIN_WORDS, PINS_PUT_BYTE } from './pin-codec.ts';
import { applyPinsClear, applyPinsDelete, applyPinsPut, releaseAllSlots, retireSlot, sweepPins } from './pinning.ts';
import type { SessionsTables } from './tables.ts';

export { readSession } from './pin-reads.ts';

export const sessionsState: StateFeature<SessionsFeatureCommand, SessionsTables> = {
  tables: () => ({
    restingSlots: new Table('restingSlots'),
    pinSweeps: new Table('pinSweeps'),
    cookiePools: new Table('cookiePools'),
  }),
  secrecy: { restingSlots: 'public', pinSweeps: 'public', cookiePools: 'public' },
  commands: {
    'pins.put': {
      level: 2,
      schema: null,
      binary: { firstByte: PINS_PUT_BYTE, encode: encodePinsPut, decode: decodePinsPut },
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
  hasSecretSessions: ({ cookiePools }, pool) => cookiePools.has(pool),
  onLevelRaised: recordEarlierCookiePools,
  onTick: sweepPins,
  onBackendRemoved: (state, _key, slot) => retireSlot(state, slot),
  onSlotsExhausted: (state) => releaseAllSlots(state, state.meta.logTimeMs),
  rebuildDerived({ restingSlots, derived }) {
    for (const [, { slot }] of restingSlots.entries()) derived.usedSlots[slot] = 1;
  },
  check: ({ backends, restingSlots }) =>
    [...backends.entries()].flatMap(([, { slot }]) =>
      restingSlots.has(String(slot)) ? `slot ${slot} is both in use and waiting for reuse` : [],
    ),
};
