/** Registers the tables and the command of apps with the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { closed, GuardSchema, id, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { recordAssignedCertificates } from '../../../migrations/apps/assigned-certificates.ts';
import { recordItemOwners } from '../../../migrations/apps/item-owners.ts';
import { commandSchema, countField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';
import { DeltaSchema, InputSchema, OwnerChangeSchema, redactDocument } from '../../configuration/state/index.ts';
import { applyAppChange } from './apply.ts';
import { type AppChange, NO_CHANGE, type OwnerSet } from './commands.ts';
import { applyOwnerSet, checkItemOwners, followStoredItems, recordStoredItem } from './item-owners.ts';
import { keysReleasedSince, removeEmptyApps, restoreAppsOf, undoVersions } from './lifecycle.ts';
import type { OwnerTables } from './owner-tables.ts';
import { withReservations } from './reservations.ts';
import { restoreError } from './restored-items.ts';
import { appsDigest, checkClaims, sizeOfAllVersions } from './rows.ts';
import { undoRenamings } from './succession.ts';
import type { AppsTables } from './tables.ts';

const RecordSchema = closed({
  name: id('App.'),
  owns: Type.Union([Type.Array(textField), Type.Null()]),
  version: Type.Optional(closed({ app: Type.String(), expansion: Type.String(), restores: Type.Optional(countField) })),
  discardsAfter: since(12, countField),
  uses: since(LEVEL_OF.itemOwners, Type.Optional(Type.Array(textField))),
  renamedFrom: since(LEVEL_OF.itemOwners, Type.Optional(id('App.'))),
  startsOver: since(LEVEL_OF.itemOwners, Type.Optional(Type.Boolean())),
  expansion: since(LEVEL_OF.assignedCertificates, Type.Optional(Type.String())),
});

export const appsState: StateFeature<AppChange | OwnerSet, AppsTables & OwnerTables> = {
  tables: () => ({
    apps: new Table('apps'),
    appClaims: new Table('appClaims'),
    itemOwners: new Table('itemOwners'),
    appDeletions: new Table('appDeletions'),
  }),
  secrecy: { apps: 'public', appClaims: 'public', itemOwners: 'public', appDeletions: 'public' },
  commands: {
    'app.change': {
      level: LEVEL_OF.apps,
      schema: commandSchema({
        records: Type.Array(RecordSchema),
        delta: DeltaSchema,
        document: Type.Optional(Type.Unknown()),
        input: since(LEVEL_OF.appSets, Type.Optional(InputSchema)),
        basis: textField,
        request: textField,
        summary: textField,
        ifMatch: Type.Optional(countField),
        guard: Type.Optional(GuardSchema),
      }),
      apply: applyAppChange,
      // The texts of a version may contain credentials in headers, where nothing that prints the log would find them.
      redact: ({ input: _input, ...command }) => ({
        ...command,
        records: command.records.map(({ name, owns }) => ({ name, owns })),
        ...(command.document !== undefined && { document: redactDocument(command.document) }),
      }),
      asRequested: ({ v, type, request }) => ({ v, type, request, ...NO_CHANGE }),
    },
    'owner.set': {
      level: LEVEL_OF.itemOwners,
      schema: commandSchema({
        item: closed({ kind: oneOf(['secret', 'certificate']), name: id('Item.') }),
        ownership: OwnerChangeSchema,
      }),
      apply: applyOwnerSet,
    },
  },
  afterPlan(context, plan, undo) {
    followStoredItems(context, plan);
    removeEmptyApps(context, plan, undo);
  },
  beforeGuardUndo(context, revisions) {
    undoVersions(context, revisions);
    undoRenamings(context, (revision) => revisions.includes(revision));
  },
  afterRollback(context, restored) {
    restoreAppsOf(context, restored);
    undoRenamings(context, (revision) => revision > restored);
  },
  onResourceStored: recordStoredItem,
  onLevelRaised(context, previous) {
    recordItemOwners(context, previous);
    recordAssignedCertificates(context, previous);
  },
  restoreError,
  withReservations,
  digestOfApps: appsDigest,
  appOfKey: ({ appClaims }, key) => appClaims.get(key),
  isStoredForApp: ({ itemOwners }, key) => Boolean(itemOwners.get(key)?.app),
  keysReleasedSince,
  configurationBytes: sizeOfAllVersions,
  check: (state) => [...checkClaims(state), ...checkItemOwners(state)],
};
