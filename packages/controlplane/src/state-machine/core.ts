/** The tables and commands that belong to no feature: the journals, members, idempotency, log time and the feature level. */
import Type from 'typebox';
import { redactHistory } from '../features/configuration/state/index.ts';
import { auditRow, historyRow, withoutSummary, writeAuditRow, writeHistoryRow } from '../state/change.ts';
import { commandSchema } from '../state/command-schema.ts';
import type { CoreCommand } from '../state/commands.ts';
import type { StateFeature } from '../state/feature.ts';
import { JournalTable } from '../state/journal-table.ts';
import type { AbsentRow, DrainRow } from '../state/members.ts';
import type { AuditRow } from '../state/rows.ts';
import { unredacted } from '../state/secrecy.ts';
import type { CoreTables } from '../state/state.ts';
import { Table, withoutReason } from '../state/table.ts';
import { selectHashing } from './hashing.ts';
import { outcomeWithoutWording } from './outcomes.ts';
import { applyRaise } from './raise.ts';
import { applyTick } from './tick.ts';

export const coreState: StateFeature<CoreCommand, CoreTables> = {
  tables: () => ({
    history: new JournalTable('history', historyRow, writeHistoryRow),
    audit: new JournalTable('audit', auditRow, writeAuditRow),
    lastingAudit: new Table<AuditRow>('lastingAudit', withoutSummary),
    outcomes: new Table('outcomes', outcomeWithoutWording),
    features: new Table('features'),
    members: new Table('members'),
    drains: new Table<DrainRow>('drains', withoutReason),
    absentMembers: new Table<AbsentRow>('absentMembers', (row) => ({
      ...row,
      drain: row.drain && withoutReason(row.drain),
    })),
  }),
  secrecy: {
    history: { redact: redactHistory },
    audit: 'public',
    lastingAudit: 'public',
    // The keys are the idempotency keys of clients.
    outcomes: { hidesKeys: true },
    features: 'public',
    members: 'public',
    drains: 'public',
    absentMembers: 'public',
  },
  commands: {
    tick: { schema: commandSchema({}), apply: applyTick },
    'features.raise': {
      schema: commandSchema({ level: Type.Integer({ minimum: 1, maximum: 1_000_000 }) }),
      apply: applyRaise,
      redact: unredacted,
    },
  },
  onLevelRaised: ({ state }) => selectHashing(state),
};
