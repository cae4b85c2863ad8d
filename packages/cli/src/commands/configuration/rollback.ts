/** `flotilla rollback`: previews and restores an earlier revision of the configuration. */
import { type Command, Option } from 'commander';
import { type DryRunResponse, EXIT } from '@flotilla/shared';
import { appOption, loadOperateApp, type RollbackOptions, takeOverOption } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, joinQueries, nullOn } from '../../client/index.ts';
import { apiCommand, confirm, waitOption, wholeNumber } from '../../command-base/index.ts';
import { confirmedApps, guardQuery, remarkAffected, showWritten, withGuardOptions } from '../../guards/index.ts';
import { remark, remarkWarnings, show, showDone } from '../../output/index.ts';
import { STARTS_LIKE_APP } from './history.ts';

interface Options extends RollbackOptions {
  readonly app?: string;
  readonly keepApps?: boolean;
}

interface Body {
  readonly revision: number;
  readonly keep?: readonly string[];
  readonly exact?: boolean;
}

export function rollbackCommand(): Command {
  const rollback = apiCommand(
    'rollback',
    'Restore an earlier revision of the configuration or of an app, after showing the changes',
  )
    .argument(
      '[revision]',
      'revision from `flotilla history`, or an app; for an app, the default is its previous version',
    )
    .addOption(appOption('restore only this app'))
    .option('-y, --yes', 'do not ask for confirmation (implied without a terminal)')
    .option('--dry-run', 'show the changes without applying them')
    .option('--exact', 'also restore certificates, secrets and backend states (draining, maintenance)')
    .addOption(new Option('--keep-apps', 'restore everything but the apps').conflicts('app'))
    .option('--merge', 'restore an earlier file of the app, and keep the edits that were made without a file')
    .addOption(new Option('--overwrite', 'restore an earlier file, and discard those edits').conflicts('merge'))
    .addOption(takeOverOption())
    .addOption(waitOption());
  return withGuardOptions(rollback)
    .run(async (context, target: string | undefined, options: Options) => {
      const namesApp = options.app === undefined && options.keepApps !== true && STARTS_LIKE_APP.test(target ?? '');
      const app = namesApp ? target : options.app;
      const revision = namesApp || target === undefined ? undefined : wholeNumber(target);
      if (app !== undefined) return (await loadOperateApp()).rollBackApp(context, app, revision, options);
      if (revision === undefined)
        throw new CliError(EXIT.usage, "missing required argument 'revision'; name one, or an app with --app");
      if (options.merge || options.overwrite || options.takeOver)
        throw new CliError(EXIT.usage, '--merge, --overwrite and --take-over need --app');
      const { client, format } = context;
      // The cluster's default guard does not apply to a rollback.
      const guarding = { ...options, guard: options.guard ?? (false as const) };
      const query = joinQueries(
        { wait: options.wait },
        await guardQuery(client, { ...guarding, changeApps: undefined }),
      );
      const { body, preview, left } = await plan(client, revision, options);
      const { renderDiff } = await import('../../output/diff.ts');
      const changes = renderDiff(preview.diff);
      // Without a terminal, print the diff to stderr. Existing scripts expect a single line on stdout.
      const print = format === 'table' && (options.dryRun === true || process.stdin.isTTY) ? show : remark;
      if (changes !== '') print(changes);
      remarkWarnings(preview);
      remarkAffected(preview);
      if (options.keepApps !== true && preview.affectedApps !== undefined && (await changesCluster(client, body)))
        remark('To restore everything but the apps, add --keep-apps.');
      if (left !== '') remark(`Not restored (to include this, add --exact):\n${left}`);
      if (options.dryRun === true)
        return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', preview);
      const shouldPrompt = changes !== '' && options.yes !== true && process.stdin.isTTY;
      if (shouldPrompt) await confirm(`Restore revision ${revision}?`);
      // If-Match ensures that exactly the confirmed changes are applied, or none.
      const ifMatch = shouldPrompt ? { ifMatch: String(preview.revision) } : {};
      const changeApps = shouldPrompt ? confirmedApps(preview, options) : options.changeApps;
      const request = { query: joinQueries(query, { changeApps }), body, ...ifMatch };
      const { body: written } = await client.call('POST /v1/config/rollback', request);
      const result = { ...written, diff: preview.diff };
      const text = written.changed ? `revision ${written.revision}: restored revision ${revision}` : 'no changes';
      await showWritten(context, text, result, guarding);
    })
    .examples('rollback 42', 'rollback 42 --keep-apps', 'rollback 42 --yes --exact', 'rollback --app shop')
    .notes(`Certificates, secrets and backend states (draining, maintenance) keep their current values unless you add --exact.
The apps return to that revision too. The rollback needs --keep-apps or --change-apps if it would delete an app, or undo the changes
of more than one owner. Without --exact, it also does if it would open or close an app, or remove a login that somebody else has added.
With --app, it returns to the last version that differs, including the certificates in its file. Directly after a guard has undone a
change, it changes nothing. It needs --merge or --overwrite if it would undo an edit that another token has made.`);
}

/** Whether the rollback would succeed, and still change something, if it left the apps as they are. */
async function changesCluster(client: ApiClient, body: Body): Promise<boolean> {
  const trying = client.dryRun('POST /v1/config/rollback', { body: { ...body, keep: [...(body.keep ?? []), 'apps'] } });
  return (await trying.catch(nullOn('INVALID_CONFIG', 'CONFLICT')))?.changed === true;
}

interface Plan {
  readonly body: Body;
  readonly preview: DryRunResponse;
  /** Rendered diff of the values that only `--exact` would restore, or '' if there are none. */
  readonly left: string;
}

async function plan(client: ApiClient, revision: number, options: Options): Promise<Plan> {
  const query = joinQueries({ changeApps: options.changeApps });
  const dryRun = (body: Body) => client.dryRun('POST /v1/config/rollback', { query, body });
  const apps = options.keepApps === true ? ['apps'] : [];
  const plainBody = { revision, ...(apps.length > 0 && { keep: apps }) };
  // Nodes before 0.10.0 reject `exact`, and restore everything that `keep` does not name.
  const known = await dryRun({ ...plainBody, exact: true }).catch(nullOn('BAD_REQUEST'));
  const exactBody = known === null ? plainBody : { ...plainBody, exact: true };
  const exact = known ?? (await dryRun(exactBody));
  if (options.exact === true) return { body: exactBody, preview: exact, left: '' };
  const body = { revision, keep: ['certificates', 'states', ...apps] };
  const preview = await dryRun(body);
  const restored = new Set(preview.diff.changes.map(({ path }) => path));
  const changes = exact.diff.changes.filter(({ path }) => !restored.has(path));
  const { renderDiff } = await import('../../output/diff.ts');
  return { body, preview, left: renderDiff({ changes }) };
}
