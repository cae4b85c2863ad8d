/** Stores the Git commit that was applied last. A cluster has one configuration, so there is one row. */
import { type AppliedCommit, LEVEL_OF } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';
import { ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';

export const APPLIED_KEY = 'applied';
const PATH_MAX_LENGTH = 4_096;

const revision = closed({ revision: countField, at: countField });
export const AppliedCommitInput = closed({
  id: Type.String({ pattern: '^[0-9a-f]{7,64}$' }),
  path: Type.Optional(Type.String({ maxLength: PATH_MAX_LENGTH })),
  saved: revision,
  base: revision,
  equalsBase: Type.Boolean(),
});

interface RecordCommit extends Envelope {
  readonly type: 'commit.record';
  readonly commit: AppliedCommit;
}

interface CommitsTables {
  readonly commits: Table<AppliedCommit>;
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly commits: RecordCommit;
  }
}

declare module '../../../state/state.ts' {
  interface Tables extends CommitsTables {}
}

export const commitsState: StateFeature<RecordCommit, CommitsTables> = {
  tables: () => ({ commits: new Table('commits') }),
  secrecy: { commits: 'public' },
  commands: {
    'commit.record': {
      level: LEVEL_OF.commitRecords,
      schema: commandSchema({ commit: AppliedCommitInput }),
      apply(context, { commit }) {
        context.state.commits.set(APPLIED_KEY, commit);
        return ok(context, true);
      },
    },
  },
};
