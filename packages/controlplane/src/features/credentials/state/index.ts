/** Registers the tables and commands about credentials with the replicated state machine. */
import { CREDENTIAL_KINDS, ROTATION_PHASES } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, nodeIdField, textField } from '../../../state/command-schema.ts';
import { type Context, ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import { unredacted } from '../../../state/secrecy.ts';
import { Table } from '../../../state/table.ts';
import type { CredentialCommand, CredentialsReport } from './commands.ts';
import { applyAdvance, applyStart } from './rotation.ts';
import { applyReseal } from './sealed-values.ts';
import type { CredentialTables } from './tables.ts';

export { latestRotation, unfinishedRotation, unfinishedText } from './rotation.ts';

export const RELOAD_ERROR_MAX_CHARS = 1_000;

const texts = Type.Array(textField);
const item = closed({ kind: Type.Enum(CREDENTIAL_KINDS), next: Type.Union([textField, Type.Null()]), old: texts });

export const credentialsState: StateFeature<CredentialCommand, CredentialTables> = {
  tables: () => ({ rotations: new Table('rotations'), credentialReports: new Table('credentialReports') }),
  // A fingerprint helps in guessing a weak secret or token.
  secrecy: { rotations: 'secret', credentialReports: 'secret' },
  commands: {
    'rotation.start': {
      level: 6,
      schema: commandSchema({ id: textField, replaces: textField, items: Type.Array(item), replicas: texts }),
      apply: applyStart,
    },
    'rotation.advance': {
      level: 6,
      schema: commandSchema({ id: textField, phase: Type.Enum(ROTATION_PHASES) }),
      apply: applyAdvance,
      redact: unredacted,
    },
    'credentials.report': {
      level: 6,
      schema: commandSchema({
        id: nodeIdField,
        keyIds: texts,
        reloadError: Type.String({ maxLength: RELOAD_ERROR_MAX_CHARS }),
      }),
      apply: applyReport,
    },
    'credentials.reseal': {
      level: 6,
      schema: commandSchema({ items: Type.Array(closed({ from: Type.String(), to: Type.String({ minLength: 1 }) })) }),
      apply: applyReseal,
    },
  },
};

function applyReport(context: Context, { id, keyIds, reloadError }: CredentialsReport): CommandResult {
  const { credentialReports, members } = context.state;
  credentialReports.set(id, { keyIds, reloadError });
  for (const other of [...credentialReports.keys()]) if (!members.has(other)) credentialReports.delete(other);
  return ok(context, true);
}
