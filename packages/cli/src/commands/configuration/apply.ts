/**
 * The `apply` and `diff` commands. Changes made in the cluster since the file was saved are shown, and are reverted
 * only on request.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { type ConfigDiff, type DryRunResponse, errorText, EXIT, FlotillaError, oneLine } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, joinQueries } from '../../client/index.ts';
import { apiCommand, apiContext, confirm, waitOption } from '../../command-base/index.ts';
import {
  type Comparison,
  type ConcurrentChanges,
  type ConfigSource,
  hasRevisionCommits,
  isCommitted,
  isShallowClone,
  loadConcurrentChanges,
  loadConfigSource,
  loadOperationalEdits,
  type Merge,
  originOf,
  type RefusalCode,
  renewOrigin,
  withConfigSource,
} from '../../document/index.ts';
import {
  detachedText,
  type GuardOptions,
  guardQuery,
  isRejected,
  showWritten,
  whenWritten,
  withGuardOptions,
} from '../../guards/index.ts';
import { examples, FLOTILLA } from '../../invocation.ts';
import { FIRST_CHECKS_MS, FIRST_CHECKS_POLL_MS, HISTORY_MAX_COUNT } from '../../limits.ts';
import { colors, describePoolsDown, findPoolsDown, remark, renderValue, show, showDone } from '../../output/index.ts';

interface ApplyOptions extends GuardOptions {
  readonly expandEnv?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly merge?: boolean;
  readonly overwrite?: boolean;
  readonly exact?: boolean;
  readonly force?: boolean;
  readonly wait: string;
}

/** What `apply` and `diff` send to the cluster. */
interface Proposal extends Comparison {
  readonly source: ConfigSource;
  readonly merge: Merge | undefined;
  readonly yaml: string;
}

async function prepare(
  client: ApiClient,
  file: string,
  options: Partial<ApplyOptions>,
  syntaxCode?: RefusalCode,
): Promise<Proposal> {
  const { ConfigSource, readConfigFiles } = await loadConfigSource();
  const source = new ConfigSource(readConfigFiles(file, syntaxCode), { expandEnv: options.expandEnv });
  const own = await source.canonical();
  const { compareWithCluster } = await loadConcurrentChanges();
  const found = await compareWithCluster(client, source, own);
  const comparison = options.overwrite === true ? { others: null, base: found.base, history: found.history } : found;
  const merged = comparison.others?.merged ?? null;
  return {
    ...comparison,
    source,
    merge: merged === null ? undefined : { merged, own },
    yaml: JSON.stringify(merged ?? own),
  };
}

/** Returns the query parameters that make the server keep renewed certificates, rotated secrets and backend states. */
function keepQuery({ others, base }: Proposal): string {
  // A merged document has the current values, except where the file changes them. Secrets are the exception,
  // because only the server can compare their values. Without a base, a certificate may be outdated too.
  // A value that a commit has edited may have been applied and changed again, which the server also decides.
  const isMerged = Boolean(others?.merged) && others?.hasOperationalEdits !== true;
  if (isMerged && base !== null && others?.hasSecretValues !== true) return '';
  return `keep=certificates${isMerged ? '' : ',states'}${base === null ? '' : `&base=${base}`}`;
}

const withoutKeep = (query: string): string => query.replace(/&?keep=.*/, '');

/** The file's values are wanted instead of the `kept` ones if all were edited after the cluster's latest change. */
async function checkKept({ source, history = [] }: Proposal, kept: readonly string[]) {
  const [newest] = history;
  if (kept.length === 0 || newest === undefined) return { isWanted: false, disputed: [] };
  const times = await (await loadOperationalEdits()).findEditTimes(source);
  const editedAfter = (atMs: number) => kept.filter((path) => (times.get(path) ?? 0) > atMs);
  const lastApply = history.find(({ action }) => action === 'config.replace') ?? history.at(-1) ?? newest;
  return { isWanted: editedAfter(newest.at).length === kept.length, disputed: editedAfter(lastApply.at) };
}

function rejectIgnoredEdits(paths: readonly string[]): void {
  if (paths.length === 0) return;
  throw new FlotillaError('REVISION_MISMATCH', 'some edits in the file would have no effect; nothing was changed', {
    details: paths.map((path) => ({ path, message: 'edited in the file, but the cluster would keep its value' })),
    hint: 'Give these the same value in the file and the cluster. To replace all the kept values listed above, add --exact.',
  });
}

/** Asks the cluster what the document would change, without applying it. */
async function dryRun(client: ApiClient, proposal: Proposal, query: string): Promise<DryRunResult> {
  const { source, merge, yaml } = proposal;
  const body = await source
    .withLocations(client.dryRun('PUT /v1/config', { query, yaml }), merge)
    .catch((error: unknown) => {
      const isTooOld =
        error instanceof ApiError &&
        error.code === 'BAD_REQUEST' &&
        /\bkeep\b/.test(JSON.stringify([error.message, error.details]));
      if (!isTooOld || !query.includes('keep=')) throw error;
      return null;
    });
  if (body === null) {
    remark('This node runs an older version, which also replaces renewed certificates and backend states.');
    return dryRun(client, proposal, withoutKeep(query));
  }
  const { kept = [], warnings } = body;
  const { isWanted, disputed } = await checkKept(proposal, kept);
  if (isWanted) return dryRun(client, proposal, withoutKeep(query));
  if (kept.length > 0)
    remark(`Keeping the current values (add --exact to replace them):\n${kept.map((path) => `  ${path}`).join('\n')}`);
  source.warn(warnings, merge);
  const { renderDiff } = await import('../../output/diff.ts');
  return { changes: renderDiff(body.diff), body, revision: String(body.revision), query, disputed };
}

interface DryRunResult {
  /** The rendered diff, or '' if nothing changes. */
  readonly changes: string;
  readonly body: DryRunResponse;
  readonly revision: string;
  /** The query parameters that the server accepted. */
  readonly query: string;
  /** The kept values that were edited in the file since the last apply. */
  readonly disputed: readonly string[];
}

export function applyCommand(): Command {
  const apply = withConfigSource(
    apiCommand('apply', 'Replace the configuration with a file, after showing the changes'),
  )
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'show the changes without applying them')
    .option('--merge', 'keep changes made in the cluster since the file was saved; the file wins conflicts')
    .addOption(
      new Option('--overwrite', 'discard changes made in the cluster since the file was saved').conflicts('merge'),
    )
    .option('--exact', 'also replace renewed certificates, rotated secrets and backend states (draining, maintenance)')
    .option(
      '--force',
      'apply even if a node lacks a plug-in or cannot open a port, or steering.bgp names a node that has not joined',
    )
    .addOption(waitOption());
  return withGuardOptions(apply)
    .action(async (file: string, options: ApplyOptions, command: Command) => {
      const context = apiContext(command);
      const { client, format } = context;
      // Since 0.1.0, apply exits with 1 for a file that cannot be parsed. For diff, 1 would mean differences.
      const proposal = await prepare(client, file, options, 'BAD_REQUEST');
      const { source, others, merge, yaml, warning } = proposal;
      const guarding = await guardQuery(client, options);
      // Keep stdout clean for JSON and YAML. A user who is prompted still sees the changes on stderr.
      const print = format === 'table' ? show : remark;
      if (others !== null) await printConcurrentChanges(others, print);
      const forceQuery = options.force === true ? 'force=true' : '';
      const keep = options.exact === true ? '' : keepQuery(proposal);
      const { changes, body, revision, query, disputed } = await dryRun(
        client,
        proposal,
        joinQueries(forceQuery, keep),
      );
      if (changes !== '' && warning !== undefined) remark(colors.yellow(`warning: ${warning}`));
      // After a merge, or if values were kept, the file differs from the new revision and must not name it.
      const isSame = others === null && (body.kept ?? []).length === 0;
      if (changes !== '' && (format === 'table' || options.yes !== true))
        print(others === null ? changes : `Changes in this file:\n${changes}`);
      if (others !== null) rejectUnconfirmedMerge(file, others, options);
      if (options.dryRun === true) return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', body);
      rejectIgnoredEdits(disputed);
      if (changes === '') {
        if (isSame) await updateRevisionComment(client, source);
        return showDone(format, 'no changes', body);
      }
      const question =
        others === null ? 'Apply these changes?' : 'Apply the changes in this file and keep the other changes?';
      if (options.yes !== true && !(await confirm(question))) throw new CliError(EXIT.failure, 'nothing was changed');
      // If-Match ensures that exactly the previewed changes are applied, or none. A change that others made between
      // the comparison and the preview also fails it.
      const writing = client.call('PUT /v1/config', {
        query: joinQueries({ wait: options.wait }, guarding, query),
        yaml,
        ifMatch: proposal.revision?.toString() ?? revision,
      });
      const written = await source.withLocations(whenWritten(client, writing, body.revision), merge);
      const [sentence, result] = [`revision ${written.revision}`, { ...written, diff: body.diff }];
      if (written.guarded === true && options.wait === 'commit') {
        showDone(format, sentence, result);
        remark(detachedText(written.revision));
        return remarkUndecided(source);
      }
      const guard = await showWritten(context, sentence, result);
      // The file keeps its revision comment, so that its corrected version does not conflict with the undo.
      if (isRejected(guard)) return;
      if (guard?.status === 'unconfirmed') return remarkUndecided(source);
      if (guard === null && options.wait !== 'commit') await warnOfPoolsDown(client, body.diff);
      // A file without a revision comment was not saved from the cluster, so `get config` must not replace it.
      if (isSame || originOf(source.text) === null) return updateRevisionComment(client, source, guard?.revision);
      if (others === null && !needsRevisionComment(source)) return;
      if (file === '-')
        return remark(`The input is now out of date. Before you edit it again, save it with: ${FLOTILLA} get config`);
      return remark(`${file} is now out of date. Before you edit it again, run: ${FLOTILLA} get config > ${file}`);
    })
    .addHelpText(
      'after',
      `${examples('apply cluster.yaml', 'apply cluster.yaml --guard 60s', 'apply --yes - < cluster.yaml', 'apply --expand-env conf.d')}
A file saved with \`get config\` records its revision. If the configuration has changed since then, apply shows both
sets of changes and offers to merge them. With --yes it fails instead, unless you add --merge or --overwrite.
If the file is in a Git repository, its own earlier commits do not count as such changes.
Renewed certificates, rotated secrets and backend states keep their current values, unless you edit them in the file or
add --exact.
With a guard, apply waits for its result unless you add --wait commit, and exits with 1 if the change is undone.
`,
    );
}

/** Warns about pools without a healthy backend. Waits briefly for the first health checks of the changed pools. */
async function warnOfPoolsDown(client: ApiClient, diff: ConfigDiff): Promise<void> {
  const changed = new Set(
    diff.changes.flatMap(({ path }) => (path.startsWith('pools.') ? [path.split('.')[1] ?? ''] : [])),
  );
  const deadlineMs = performance.now() + FIRST_CHECKS_MS;
  try {
    let down = await findPoolsDown(client);
    while (performance.now() < deadlineMs && [...down.keys()].some((pool) => changed.has(pool))) {
      await sleep(FIRST_CHECKS_POLL_MS);
      down = await findPoolsDown(client);
    }
    for (const warning of await describePoolsDown(client, down)) remark(colors.yellow(oneLine(`warning: ${warning}`)));
  } catch (error) {
    // The change is already applied, so a failed health query must not fail the command.
    remark(`cannot read backend health: ${errorText(error)}`);
  }
}

async function printConcurrentChanges(
  { revision, items, changed, conflicts }: ConcurrentChanges,
  print: (text: string) => void,
): Promise<void> {
  const authors = [...new Set(items.map(({ author }) => author || 'anonymous'))].reverse().map(oneLine).join(', ');
  if (changed === null) return;
  const { renderBetween } = await import('../../output/diff.ts');
  print(`Changed since revision ${revision} by ${authors}:\n${renderBetween(changed.before, changed.after)}\n`);
  if (conflicts.length > 0)
    print(colors.bold(`Conflicts (the file wins):\n${conflicts.map((path) => `  ${path}`).join('\n')}\n`));
}

/** Throws if the file is out of date and either the user will not be prompted or the other changes are unknown. */
function rejectUnconfirmedMerge(
  file: string,
  { revision, changed, conflicts }: ConcurrentChanges,
  options: ApplyOptions,
): void {
  if (options.dryRun === true || (changed !== null && (options.yes !== true || options.merge === true))) return;
  const name = file === '-' ? 'the input' : file;
  const message =
    changed === null
      ? `${name} is based on revision ${revision}, which is no longer stored, so later changes cannot be merged`
      : `${name} is based on revision ${revision}, but the configuration has changed since then`;
  const merging = changed === null ? '' : 'To keep those changes, add --merge. ';
  throw new FlotillaError('REVISION_MISMATCH', `${message}; nothing was changed`, {
    details: conflicts.map((path) => ({ path, message: 'changed in both the file and the cluster' })),
    hint: `${missingCommitsHint(file)}${merging}To replace the configuration with the file, add --overwrite. If the file should always win, delete the revision comment on its first line.`,
  });
}

/** Without the history, the next commit of a file looks the same as another user's edit of the same saved revision. */
function missingCommitsHint(file: string): string {
  const condition = 'If those changes are earlier commits of the file,';
  if (file === '-')
    return `${condition} check that the cluster has the previous commit, and replace it: "git show HEAD~:./FILE | ${FLOTILLA} diff - && ${FLOTILLA} apply --yes --overwrite - < FILE". `;
  return isShallowClone(file)
    ? `${condition} this shallow clone lacks them: run git fetch --unshallow (in GitHub Actions, set fetch-depth: 0). `
    : '';
}

/**
 * A committed file is recognized by its content, and rewriting it would make the next `git pull` fail. But a pipeline
 * that commits the new comment fails if there is nothing to commit.
 */
const needsRevisionComment = ({ path, text, hasVariables }: ConfigSource): boolean =>
  originOf(text) !== null && (hasVariables || !isCommitted(path, text) || hasRevisionCommits(path));

/** While the change can still be undone, the file keeps its revision comment. */
function remarkUndecided(source: ConfigSource): void {
  const file = source.path;
  if (file !== '-' && needsRevisionComment(source))
    remark(`If the change stays, run this before you edit the file again: ${FLOTILLA} get config > ${file}`);
}

/**
 * Updates the revision comment in the file, so that the next `apply` compares against the current revision. After a
 * guard it is the `guarded` one, because the file lacks the changes that others made during the watch.
 */
async function updateRevisionComment(client: ApiClient, source: ConfigSource, guarded?: number): Promise<void> {
  const { path: file, text } = source;
  const origin = originOf(text);
  if (origin === null || file === '-' || !needsRevisionComment(source)) return;
  const limit = guarded === undefined ? 1 : HISTORY_MAX_COUNT;
  const { items } = await client.get('GET /v1/config/history', { query: { limit } });
  const newest = items.find(({ revision }) => revision <= (guarded ?? Infinity));
  if (newest === undefined || newest.revision === origin.revision) return;
  const error = renewOrigin(file, text, newest);
  if (error !== null) remark(`cannot update the revision comment in ${file} to ${newest.revision}: ${error}`);
}

/** Compares without merging or keeping values. Returns null if the file needs a key or secret that is gone. */
async function exactDiff(client: ApiClient, source: ConfigSource): Promise<ConfigDiff | null> {
  try {
    return (await client.dryRun('PUT /v1/config', { yaml: JSON.stringify(await source.canonical()) })).diff;
  } catch (error) {
    if (error instanceof ApiError && error.code === 'INVALID_CONFIG') return null;
    throw error;
  }
}

export function diffCommand(): Command {
  return withConfigSource(apiCommand('diff', 'Show what apply would change; exits with 1 if file and cluster differ'))
    .action(async (file: string, options: Pick<ApplyOptions, 'expandEnv'>, command: Command) => {
      const { client, format } = apiContext(command);
      const proposal = await prepare(client, file, options);
      const { others } = proposal;
      if (others !== null) await printConcurrentChanges(others, format === 'table' ? show : remark);
      const { changes, body } = await dryRun(client, proposal, keepQuery(proposal));
      const hidesDifferences = changes === '' && (others !== null || (body.kept ?? []).length > 0);
      const diff = hidesDifferences ? await exactDiff(client, proposal.source) : body.diff;
      if (format !== 'table') show(renderValue(format, diff ?? body.diff));
      if (diff?.changes.length === 0) return;
      if (hidesDifferences)
        remark('The file differs from the cluster, but only in values that apply does not replace.');
      else if (format === 'table') show(others === null ? changes : `Changes in this file:\n${changes}`);
      process.exitCode = EXIT.failure;
    })
    .addHelpText('after', examples('diff cluster.yaml'));
}
