/** `flotilla rollback`: previews and restores an earlier revision of the configuration. */
import { type Command, Option } from 'commander';
import { type DryRunResponse, EXIT } from '@flotilla/shared';
import { appOption, type DecisionOptions, loadOperateApp, takeOverOption } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, joinQueries } from '../../client/index.ts';
import { apiCommand, apiContext, confirm, waitOption, wholeNumber } from '../../command-base/index.ts';
import { type GuardOptions, guardQuery, remarkAffected, showWritten, withGuardOptions } from '../../guards/index.ts';
import { examples } from '../../invocation.ts';
import { remark, remarkWarnings, show, showDone } from '../../output/index.ts';

interface Options extends GuardOptions, DecisionOptions {
  readonly app?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly exact?: boolean;
}

interface Body {
  readonly revision: number;
  readonly keep?: readonly string[];
}

export function rollbackCommand(): Command {
  const rollback = apiCommand(
    'rollback',
    'Restore an earlier revision of the configuration or of an app, after showing the changes',
  )
    .argument(
      '[revision]',
      'revision from `flotilla history`; with --app, the default is its previous version',
      wholeNumber,
    )
    .addOption(appOption('restore only this app'))
    .option('-y, --yes', 'do not ask for confirmation (implied without a terminal)')
    .option('--dry-run', 'show the changes without applying them')
    .option('--exact', 'also restore certificates, secrets and backend states (draining, maintenance)')
    .option('--merge', 'keep the edits that were made to the app without its file')
    .addOption(new Option('--overwrite', 'discard those edits').conflicts('merge'))
    .addOption(takeOverOption())
    .addOption(waitOption());
  return withGuardOptions(rollback)
    .action(async (revision: number | undefined, options: Options, command: Command) => {
      const context = apiContext(command);
      if (options.app !== undefined)
        return (await loadOperateApp()).rollBackApp(context, options.app, revision, options);
      if (revision === undefined)
        throw new CliError(EXIT.usage, "missing required argument 'revision'; name one, or an app with --app");
      if (options.merge || options.overwrite || options.takeOver)
        throw new CliError(EXIT.usage, '--merge, --overwrite and --take-over need --app');
      const { client, format } = context;
      // The cluster's default guard does not apply to a rollback.
      const guarding = { ...options, guard: options.guard ?? (false as const) };
      const query = joinQueries({ wait: options.wait }, await guardQuery(client, guarding));
      const { body, preview, left } = await plan(client, revision, options.exact === true);
      const { renderDiff } = await import('../../output/diff.ts');
      const changes = renderDiff(preview.diff);
      // Without a terminal, print the diff to stderr. Existing scripts expect a single line on stdout.
      const print = format === 'table' && (options.dryRun === true || process.stdin.isTTY) ? show : remark;
      if (changes !== '') print(changes);
      remarkWarnings(preview);
      remarkAffected(preview);
      if (left !== '') remark(`Not restored (to include this, add --exact):\n${left}`);
      if (options.dryRun === true)
        return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', preview);
      const shouldPrompt = changes !== '' && options.yes !== true && process.stdin.isTTY;
      if (shouldPrompt && !(await confirm(`Restore revision ${revision}?`)))
        throw new CliError(EXIT.failure, 'nothing was changed');
      // If-Match ensures that exactly the confirmed changes are applied, or none.
      const ifMatch = shouldPrompt ? { ifMatch: String(preview.revision) } : {};
      const { body: written } = await client.call('POST /v1/config/rollback', { query, body, ...ifMatch });
      const result = { ...written, diff: preview.diff };
      await showWritten(context, `revision ${written.revision}: restored revision ${revision}`, result, guarding);
    })
    .addHelpText(
      'after',
      `${examples('rollback 42', 'rollback 42 --yes --exact', 'rollback --app shop')}
Certificates, secrets and backend states (draining, maintenance) keep their current values unless you add --exact.
`,
    );
}

interface Plan {
  readonly body: Body;
  readonly preview: DryRunResponse;
  /** Rendered diff of the values that only `--exact` would restore, or '' if there are none. */
  readonly left: string;
}

async function plan(client: ApiClient, revision: number, isExact: boolean): Promise<Plan> {
  const dryRun = (body: Body) => client.dryRun('POST /v1/config/rollback', { body });
  const exact = await dryRun({ revision });
  if (isExact) return { body: { revision }, preview: exact, left: '' };
  const body = { revision, keep: ['certificates', 'states'] };
  let preview: DryRunResponse;
  try {
    preview = await dryRun(body);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'BAD_REQUEST') throw error;
    remark('This node runs an older version, which also restores certificates and drained backends.');
    return { body: { revision }, preview: exact, left: '' };
  }
  const restored = new Set(preview.diff.changes.map(({ path }) => path));
  const changes = exact.diff.changes.filter(({ path }) => !restored.has(path));
  const { renderDiff } = await import('../../output/diff.ts');
  return { body, preview, left: renderDiff({ changes }) };
}
