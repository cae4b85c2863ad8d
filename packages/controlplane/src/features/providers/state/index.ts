/** What providers add to the replicated state machine. */
import { closed, id, oneOf } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table, withoutReason } from '../../../state/table.ts';
import { type ProviderUpdate, UPDATE_MAX_COUNT } from './commands.ts';
import { ownershipError, planConflicts, reviewAfterPlan } from './configured.ts';
import { KINDS_IN_ORDER, rebuildDependents, reviewRejected } from './review.ts';
import { redactSubmission, redactUpdate } from './secrecy.ts';
import type { ProviderTables, Rejection } from './tables.ts';
import { applyProviderUpdate, withdrawMember } from './update.ts';

export { rangeUsage } from './address-allocation.ts';
export { listenerFailuresState } from './listener-failures.ts';
export { isDefaultPool, resourceKey } from './reads.ts';
export { type Problem, providerReportsState } from './reports.ts';
export type { Endpoint, Resource } from './resources.ts';
export { claimOwner } from './reviewer.ts';

const key = { kind: oneOf(KINDS_IN_ORDER, 'Kind of resource.', { host: 8 }), name: textField };
const submission = closed({
  ...key,
  object: textField,
  value: Type.Unknown(),
  fingerprint: textField,
  error: Type.Optional(textField),
});

export const providersState: StateFeature<ProviderUpdate, ProviderTables> = {
  tables: () => ({
    submissions: new Table('submissions'),
    rejections: new Table<readonly Rejection[]>('rejections', (rows) => rows.map(withoutReason)),
  }),
  secrecy: {
    submissions: { redact: redactSubmission },
    rejections: 'public',
  },
  commands: {
    'provider.update': {
      level: 5,
      schema: commandSchema({
        provider: id('Provider.'),
        node: Type.Optional(nodeIdField),
        put: Type.Array(submission, { maxItems: UPDATE_MAX_COUNT }),
        remove: Type.Array(closed(key), { maxItems: UPDATE_MAX_COUNT }),
      }),
      apply: applyProviderUpdate,
      redact: redactUpdate,
    },
  },
  rebuildDerived: rebuildDependents,
  ownershipError,
  planConflicts,
  afterPlan: reviewAfterPlan,
  onLevelRaised: reviewRejected,
  onMemberRemoved: withdrawMember,
};
