/** Registers the tables and commands of blocked clients with the replicated state machine. */
import {
  BLOCK_ADDRESS_MAX_CHARS,
  BLOCK_BATCH_MAX_COUNT,
  BLOCK_MAX_MS,
  BLOCK_MIN_MS,
  BLOCK_REASON_MAX_CHARS,
  LEVEL_OF,
} from '@flotilla/shared';
import Type from 'typebox';
import { withoutSummary } from '../../../state/change.ts';
import { commandSchema } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import type { AuditRow } from '../../../state/rows.ts';
import { Table } from '../../../state/table.ts';
import { applyBlockAdd, applyBlockLift, sweepBlocks } from './blocks.ts';
import type { BlocksCommand } from './commands.ts';
import type { BlocksTables } from './tables.ts';

/** The API accepts the same fields as the commands. */
export const BLOCK_FIELDS = {
  addresses: Type.Array(Type.String({ maxLength: BLOCK_ADDRESS_MAX_CHARS }), {
    minItems: 1,
    maxItems: BLOCK_BATCH_MAX_COUNT,
    description: 'IP addresses, or networks such as 203.0.113.0/24.',
  }),
  ttlMs: Type.Integer({ minimum: BLOCK_MIN_MS, maximum: BLOCK_MAX_MS, description: 'How long the blocks last.' }),
  reason: Type.String({ maxLength: BLOCK_REASON_MAX_CHARS, description: 'Shown in the list and the audit trail.' }),
};

export const blocksState: StateFeature<BlocksCommand, BlocksTables> = {
  tables: () => ({ blocks: new Table('blocks'), blockAudit: new Table<AuditRow>('blockAudit', withoutSummary) }),
  secrecy: { blocks: 'public', blockAudit: 'public' },
  commands: {
    'block.add': { level: LEVEL_OF.blocks, schema: commandSchema(BLOCK_FIELDS), apply: applyBlockAdd },
    'block.lift': {
      level: LEVEL_OF.blocks,
      schema: commandSchema({ addresses: BLOCK_FIELDS.addresses }),
      apply: applyBlockLift,
    },
  },
  beforeTimeAdvances: sweepBlocks,
  auditRows: ({ blockAudit }) => [...blockAudit.entries()].map(([, row]) => row),
};
