/** Registers the table and command of TLS session tickets with the replicated state machine. */
import Type from 'typebox';
import { commandSchema, countField, textField } from '../../../state/command-schema.ts';
import { type Context, ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import { Table } from '../../../state/table.ts';
import type { TicketsRotate } from './commands.ts';
import { CURRENT, PREVIOUS, type TicketTables } from './tables.ts';

export const ticketsState: StateFeature<TicketsRotate, TicketTables> = {
  tables: () => ({ ticketSecrets: new Table('ticketSecrets') }),
  secrecy: { ticketSecrets: 'secret' },
  commands: {
    'tickets.rotate': {
      level: 6,
      schema: commandSchema({ sealed: textField, createdMs: countField, keepsReplaced: Type.Boolean() }),
      apply: applyRotate,
    },
  },
};

function applyRotate(context: Context, { sealed, createdMs, keepsReplaced }: TicketsRotate): CommandResult {
  const { ticketSecrets } = context.state;
  const replaced = ticketSecrets.get(CURRENT);
  if (replaced?.sealed === sealed) return ok(context, false);
  if (replaced !== undefined && keepsReplaced) ticketSecrets.set(PREVIOUS, replaced);
  else ticketSecrets.delete(PREVIOUS);
  ticketSecrets.set(CURRENT, { sealed, createdMs });
  return ok(context, true);
}
