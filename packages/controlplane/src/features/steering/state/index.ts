/** What steering adds to the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { ADDRESSES_MAX_COUNT, BGP_NEIGHBORS_MAX_COUNT, closed, id, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';
import { notifyLease } from '../../locks/state/index.ts';
import { applyAgentLeave, applyAgentReport, reviewAddresses } from './address-leases.ts';
import { fitNodes, heldAddresses } from './address-plan.ts';
import type { SteeringFeatureCommand } from './commands.ts';
import { updateSerial } from './dns.ts';
import { hasSteadyAddresses, reviewStandings } from './standings.ts';
import type { SteeringTables } from './tables.ts';

export { addressLease, isAvoidedByOthers, singleAddresses, standbysOf } from './address-plan.ts';

export const steeringState: StateFeature<SteeringFeatureCommand, SteeringTables> = {
  tables: () => ({
    steerers: new Table('steerers'),
    serials: new Table('serials'),
    standings: new Table('standings'),
  }),
  secrecy: { steerers: 'public', serials: 'public', standings: 'public' },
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
        hasSlowDisk: since(LEVEL_OF.steadyAddresses, Type.Optional(Type.Boolean())),
        lackingCount: since(LEVEL_OF.lackingNodes, Type.Optional(countField)),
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
    const { state } = context;
    if (hasSteadyAddresses(state) && state.steerers.size + state.standings.size > 0)
      reviewStandings(context, fitNodes(state));
    // This also removes the expired leases of users.
    if (state.leases.size + state.steerers.size > 0) reviewAddresses(context);
  },
  onLeaseVote: (context) => reviewAddresses(context),
  onLeaseReleased(context, { name, link }, lease) {
    const { holder } = lease;
    const former = link === undefined ? {} : { former: { node: holder, link } };
    reviewAddresses(context, new Map([[name, { lease, why: `${holder} gave it back`, isReleased: true, ...former }]]));
  },
  onMemberRemoved({ state, changes }, id) {
    state.standings.delete(id);
    if (state.steerers.delete(id)) notifyLease(changes, '');
  },
  heldAddresses,
  check: ({ steerers, members }) =>
    [...steerers.keys()].flatMap((id) => (members.has(id) ? [] : `steerers: there is no member ${id}`)),
};
