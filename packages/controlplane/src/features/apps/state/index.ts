/** Registers the tables and the command of apps with the replicated state machine. */
import { LEVEL_OF } from '@flotilla/shared';
import { closed, GuardSchema, id, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';
import { DeltaSchema, InputSchema, redactDocument } from '../../configuration/state/index.ts';
import { applyAppChange } from './apply.ts';
import { type AppChange, NO_CHANGE } from './commands.ts';
import { keysReleasedSince, removeEmptyApps, restoreAppsOf, undoVersions } from './lifecycle.ts';
import { appsDigest, checkClaims, sizeOfAllVersions } from './rows.ts';
import type { AppsTables } from './tables.ts';

const RecordSchema = closed({
  name: id('App.'),
  owns: Type.Union([Type.Array(textField), Type.Null()]),
  version: Type.Optional(closed({ app: Type.String(), expansion: Type.String(), restores: Type.Optional(countField) })),
  discardsAfter: since(12, countField),
});

export const appsState: StateFeature<AppChange, AppsTables> = {
  tables: () => ({ apps: new Table('apps'), appClaims: new Table('appClaims') }),
  secrecy: { apps: 'public', appClaims: 'public' },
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
  },
  afterPlan: removeEmptyApps,
  beforeGuardUndo: undoVersions,
  afterRollback: restoreAppsOf,
  digestOfApps: appsDigest,
  appOfKey: ({ appClaims }, key) => appClaims.get(key),
  keysReleasedSince,
  configurationBytes: sizeOfAllVersions,
  check: checkClaims,
};
