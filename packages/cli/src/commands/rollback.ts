/**
 * `flotilla rollback`: an earlier revision of the configuration, after showing what that changes.
 */
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { type ApiClient, ApiError } from '../client/api-client.ts';
import { CliError } from '../cli-error.ts';
import { examples } from '../invocation.ts';
import { remark } from '../output/terminal.ts';
import { apiCommand, apiContext, show, showDone, wholeNumber } from './api-command.ts';
import { type Written } from './apply.ts';
import { confirm } from './confirm.ts';

const PATH = '/v1/config/rollback';

interface Options {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly exact?: boolean;
}

interface Body {
  readonly revision: number;
  readonly keep?: readonly string[];
}

export function rollbackCommand(): Command {
  return apiCommand('rollback', 'Restore an earlier revision of the configuration; shows the changes and asks first')
    .argument('<revision>', 'revision from `flotilla history`', wholeNumber)
    .option('-y, --yes', 'do not ask for confirmation; without a terminal it never asks')
    .option('--dry-run', 'only show the changes')
    .option('--exact', 'also restore certificates, and which backends were drained or in maintenance')
    .action(async (revision: number, options: Options, command: Command) => {
      const { client, format } = apiContext(command);
      const { body, preview, left } = await plan(client, revision, options.exact === true);
      const { renderDiff } = await import('../output/diff.ts');
      const changes = renderDiff(preview.diff);
      // Programs that never knew of a question get the one line that they always got.
      const tell = format === 'table' && (options.dryRun === true || process.stdin.isTTY) ? show : remark;
      if (changes !== '') tell(changes);
      if (left !== '') remark(`Not restored (to include this, add --exact):\n${left}`);
      if (options.dryRun === true)
        return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', preview);
      const isAsked = changes !== '' && options.yes !== true && process.stdin.isTTY;
      if (isAsked && !(await confirm(`Restore revision ${revision}?`)))
        throw new CliError(EXIT.failure, 'nothing was changed');
      // If-Match: what was agreed to is what is done, or nothing.
      const ifMatch = isAsked ? { ifMatch: String(preview.revision) } : {};
      const { body: written } = await client.call<Written>({ method: 'POST', path: PATH, body, ...ifMatch });
      return showDone(format, `revision ${written.revision}: restored revision ${revision}`, written);
    })
    .addHelpText(
      'after',
      `${examples('rollback 42', 'rollback 42 --yes', 'rollback 42 --exact')}
Certificates that were renewed since, and backends that were drained or returned to service, stay as they are now.
`,
    );
}

interface Plan {
  readonly body: Body;
  readonly preview: Written;
  /** What stays as it is now, though it was different; '' where there is nothing. */
  readonly left: string;
}

async function plan(client: ApiClient, revision: number, isExact: boolean): Promise<Plan> {
  const look = async (body: Body): Promise<Written> =>
    (await client.call<Written>({ method: 'POST', path: `${PATH}?dryRun=true`, body })).body;
  const exact = await look({ revision });
  if (isExact) return { body: { revision }, preview: exact, left: '' };
  const body = { revision, keep: ['certificates', 'states'] };
  let preview: Written;
  try {
    preview = await look(body);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'BAD_REQUEST') throw error;
    remark('This node runs an older version, which also restores certificates and drained backends.');
    return { body: { revision }, preview: exact, left: '' };
  }
  const restored = new Set(preview.diff?.changes.map(({ path }) => path));
  const changes = exact.diff?.changes.filter(({ path }) => !restored.has(path)) ?? [];
  const { renderDiff } = await import('../output/diff.ts');
  return { body, preview, left: renderDiff({ changes, impact: {} }) };
}
