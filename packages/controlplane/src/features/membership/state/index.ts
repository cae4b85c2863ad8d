/** Registers the commands of cluster membership with the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { closed, oneOf, since, widened } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import {
  DRAIN_MAX_MS,
  INSPECTED_ROWS_MAX_COUNT,
  INSPECTED_SECTIONS_MAX_COUNT,
  MEMBERS_MAX_COUNT,
  PUBLIC_ADDRESSES_MAX_COUNT,
  RELEASED_MEMBERS_MAX_COUNT,
} from '../../../state/limits.ts';
import { applyReturn, banAfterRotation, lockedOutByRotation } from './absence.ts';
import type { MembershipFeatureCommand } from './commands.ts';
import { applyFence } from './fence.ts';
import { applyExplain, applyHeal, applyInspect } from './healing.ts';
import {
  applyAnnounce,
  applyDrainCancel,
  applyDrainPhase,
  applyDrainSet,
  applyExpire,
  applyLiveness,
  applyRemove,
  applyStatus,
} from './members.ts';

const livenessItems = (maxItems: number) =>
  Type.Array(closed({ id: nodeIdField, alive: Type.Boolean() }), { maxItems });

export const membershipState: StateFeature<MembershipFeatureCommand, object> = {
  tables: () => ({}),
  secrecy: {},
  onRotationAdvanced: banAfterRotation,
  lockedOutByRotation,
  onNewCluster({ absentMembers }) {
    const ids = [...absentMembers.keys()];
    for (const id of ids) absentMembers.delete(id);
  },
  commands: {
    'member.announce': {
      schema: commandSchema({
        id: nodeIdField,
        replica: textField,
        raft: textField,
        api: textField,
        version: textField,
        featureLevel: countField,
        callKey: since(LEVEL_OF.callKeys, Type.Optional(textField)),
        publicAddresses: since(
          LEVEL_OF.callKeys,
          Type.Optional(Type.Array(textField, { maxItems: PUBLIC_ADDRESSES_MAX_COUNT })),
        ),
        zone: since(LEVEL_OF.voters, Type.Optional(textField)),
        memoryBytes: since(LEVEL_OF.memberMemory, Type.Optional(countField)),
      }),
      apply: applyAnnounce,
    },
    'member.status': {
      schema: commandSchema({
        id: nodeIdField,
        ready: Type.Boolean(),
        reasons: Type.Array(textField, { maxItems: INSPECTED_SECTIONS_MAX_COUNT }),
      }),
      apply: applyStatus,
    },
    'member.liveness': {
      schema: commandSchema({
        items: widened(7, livenessItems(MEMBERS_MAX_COUNT), livenessItems(RELEASED_MEMBERS_MAX_COUNT)),
      }),
      apply: applyLiveness,
    },
    'member.remove': { schema: commandSchema({ id: nodeIdField }), apply: applyRemove },
    'member.expire': {
      level: 7,
      schema: commandSchema({ id: nodeIdField, replica: textField, externalLog: Type.Optional(Type.Boolean()) }),
      apply: applyExpire,
    },
    'member.return': {
      level: 7,
      schema: commandSchema({ id: nodeIdField, replica: textField, raft: Type.Optional(textField) }),
      apply: applyReturn,
    },
    'member.fence': {
      level: 3,
      schema: commandSchema({
        id: nodeIdField,
        replica: textField,
        index: countField,
        digest: textField,
        itsDigest: textField,
      }),
      apply: applyFence,
    },
    'fence.inspect': {
      level: LEVEL_OF.healing,
      schema: commandSchema({
        id: nodeIdField,
        replica: textField,
        sections: Type.Array(
          closed({
            name: textField,
            digest: textField,
            rows: Type.Array(closed({ key: textField, digest: textField }), { maxItems: INSPECTED_ROWS_MAX_COUNT }),
          }),
          { maxItems: 64 },
        ),
      }),
      apply: applyInspect,
    },
    'fence.explain': {
      level: LEVEL_OF.healing,
      schema: commandSchema({ id: nodeIdField, replica: textField, differs: textField }),
      apply: applyExplain,
    },
    'fence.heal': {
      level: LEVEL_OF.healing,
      schema: commandSchema({ id: nodeIdField, replica: textField, successor: textField }),
      apply: applyHeal,
    },
    'drain.set': {
      schema: commandSchema({
        id: nodeIdField,
        deadlineMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_MAX_MS })),
        propagationMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_MAX_MS })),
        reason: Type.Optional(textField),
        force: Type.Optional(Type.Boolean()),
        externalLog: since(LEVEL_OF.externalLogDrain, Type.Optional(Type.Boolean())),
        voters: since(LEVEL_OF.voters, Type.Optional(Type.Array(nodeIdField, { maxItems: MEMBERS_MAX_COUNT }))),
      }),
      apply: applyDrainSet,
      asRequested: ({ voters: _voters, ...request }) => request,
    },
    'drain.phase': {
      schema: commandSchema({
        id: nodeIdField,
        phase: oneOf(['withdrawing', 'draining', 'drained']),
        connections: Type.Optional(countField),
      }),
      apply: applyDrainPhase,
    },
    'drain.cancel': { schema: commandSchema({ id: nodeIdField }), apply: applyDrainCancel },
  },
};
