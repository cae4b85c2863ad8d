/** What steering adds to the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { ADDRESSES_MAX_COUNT, BGP_NEIGHBORS_MAX_COUNT, closed, id, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';
import { notifyLease } from '../../locks/state/index.ts';
import { applyAgentLeave, applyAgentReport, reviewAddresses } from './address-leases.ts';
import { heldAddresses } from './address-plan.ts';
import type { SteeringFeatureCommand } from './commands.ts';
import { updateSerial } from './dns.ts';
import type { SteeringTables } from './tables.ts';

export { addressLease, singleAddresses } from './address-plan.ts';

export const steeringState: StateFeature<SteeringFeatureCommand, SteeringTables> = {
  tables: () => ({
    steerers: new Table('steerers'),
    serials: new Table('serials'),
  }),
  secrecy: { steerers: 'public', serials: 'public' },
  commands: {
    'steerer.report': {
      level: 4,
      schema: commandSchema({
        id: nodeIdField,
        session: textField,
        can: Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }),
        reasons: Type.Array(textField, { maxItems: ADDRESSES_MAX_COUNT }),
        secretHash: textField,
        foreign: Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT })),
        unreachable: since(5, Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }))),
        drained: since(5, Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }))),
        pods: since(LEVEL_OF.podReachability, Type.Optional(oneOf(['reached', 'unreached'], 'Whether pods respond.'))),
        bgp: Type.Optional(
          Type.Array(
            closed({
              neighbor: textField,
              asn: countField,
              established: Type.Boolean(),
              since: countField,
              reason: textField,
            }),
            {
              maxItems: BGP_NEIGHBORS_MAX_COUNT,
            },
          ),
        ),
      }),
      apply: applyAgentReport,
    },
    'steerer.leave': {
      level: 4,
      schema: commandSchema({ id: nodeIdField, session: textField }),
      apply: applyAgentLeave,
    },
  },
  afterCommand: updateSerial,
  onTick(context) {
    // This also removes the expired leases of users.
    if (context.state.leases.size + context.state.steerers.size > 0) reviewAddresses(context);
  },
  onLeaseVote: (context) => reviewAddresses(context),
  onLeaseReleased(context, { name, link }, holder) {
    const former = link === undefined ? {} : { former: { node: holder, link } };
    reviewAddresses(context, new Map([[name, { why: `${holder} gave it back`, ...former }]]));
  },
  onMemberRemoved({ state, changes }, id) {
    if (state.steerers.delete(id)) notifyLease(changes, '');
  },
  heldAddresses,
  check: ({ steerers, members }) =>
    [...steerers.keys()].flatMap((id) => (members.has(id) ? [] : `steerers: there is no member ${id}`)),
};
