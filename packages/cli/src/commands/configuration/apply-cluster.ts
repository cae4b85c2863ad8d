/**
 * Applies or compares a file that holds the whole configuration. Changes made in the cluster since the file was saved
 * are shown, and are reverted only on request.
 */
import type { Command } from 'commander';
import { type ConfigDiff, type DryRunResponse, errorText, EXIT, FlotillaError, oneLine } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, joinQueries } from '../../client/index.ts';
import { apiContext, confirm } from '../../command-base/index.ts';
import {
  type Comparison,
  type ConcurrentChanges,
  type ConfigFiles,
  type ConfigSource,
  type FileBase,
  loadConcurrentChanges,
  loadConfigSource,
  type Merge,
  originAt,
  readFileBase,
  recordCommit,
  rejectWarnings,
  renewComment,
} from '../../document/index.ts';
import { type GuardOptions, guardQuery, isRejected, showWritten, whenWritten } from '../../guards/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { colors, remark, renderValue, show, showDone } from '../../output/index.ts';

export interface ApplyOptions extends GuardOptions {
  readonly expandEnv?: boolean;
  readonly commit?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly merge?: boolean;
  readonly overwrite?: boolean;
  readonly exact?: boolean;
  readonly force?: boolean;
  readonly strict?: boolean;
  readonly wait: string;
}

export type DiffOptions = Pick<ApplyOptions, 'expandEnv' | 'commit'>;

/** What `apply` and `diff` send to the cluster. */
interface Proposal extends Comparison {
  readonly source: ConfigSource;
  readonly fileBase: FileBase | null;
  readonly merge: Merge | undefined;
  readonly own: object;
  readonly yaml: string;
}

async function prepare(client: ApiClient, files: ConfigFiles, options: Partial<ApplyOptions>): Promise<Proposal> {
  const { ConfigSource } = await loadConfigSource();
  const source = new ConfigSource(files, { expandEnv: options.expandEnv });
  const own = await source.canonical();
  const { compareWithCluster } = await loadConcurrentChanges();
  const fileBase = await readFileBase(client, source, options.commit);
  const comparison: Comparison =
    fileBase === null
      ? { others: null, base: null }
      : await compareWithCluster(client, {
          ...fileBase,
          source,
          document: own,
          mustMerge: options.merge === true,
          overwrites: options.overwrite === true,
        });
  const merged = comparison.others?.merged ?? null;
  return {
    ...comparison,
    source,
    fileBase,
    merge: merged === null ? undefined : { merged, own },
    own,
    yaml: JSON.stringify(merged ?? own),
  };
}

/** Returns the query parameters that make the server keep renewed certificates, rotated secrets and backend states. */
function keepQuery({ others, base, isMerged = false }: Proposal): string {
  // A merged document has the current values, except where the file changes them. Secrets are the exception,
  // because only the server can compare their values.
  if (others?.merged && others.hasSecretValues !== true) return '';
  return `keep=certificates${isMerged ? '' : ',states'}${base === null ? '' : `&base=${base}`}`;
}

const inputQuery = ({ input }: Proposal): string => (input === undefined ? '' : `input=${input}`);

/**
 * Replaces the configuration, and stores the file as its next base. If-Match ensures that exactly the previewed changes
 * are applied, or none. A change that others made between the comparison and the preview also fails it.
 */
async function write(client: ApiClient, proposal: Proposal, query: string, previewed: string) {
  const { fileBase, own, merge, yaml, revision } = proposal;
  const options = { query: joinQueries(query, inputQuery(proposal)), ifMatch: revision?.toString() ?? previewed };
  if (!fileBase?.identity) return client.call('PUT /v1/config', { ...options, yaml });
  const body = { file: fileBase.identity, document: own, merged: merge?.merged };
  const response = await client.call('POST /v1/config/inputs', { ...options, body });
  // The preview has shown the warnings about the document.
  for (const { path, message } of response.body.warnings ?? [])
    if (path === 'file') remark(colors.yellow(`warning: ${message}`));
  return response;
}

/** Asks the cluster what the document would change, without applying it. */
async function dryRun(client: ApiClient, proposal: Proposal, query: string): Promise<DryRunResult> {
  const { source, merge, yaml } = proposal;
  const body = await source
    .withLocations(client.dryRun('PUT /v1/config', { query: joinQueries(query, inputQuery(proposal)), yaml }), merge)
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
    return dryRun(client, proposal, query.replace(/&?keep=.*/, ''));
  }
  const { kept = [], warnings } = body;
  if (kept.length > 0)
    remark(`Keeping the current values (add --exact to replace them):\n${kept.map((path) => `  ${path}`).join('\n')}`);
  source.warn(warnings, merge);
  const { renderDiff } = await import('../../output/diff.ts');
  return { changes: renderDiff(body.diff), body, revision: String(body.revision), query };
}

interface DryRunResult {
  /** The rendered diff, or '' if nothing changes. */
  readonly changes: string;
  readonly body: DryRunResponse;
  readonly revision: string;
  /** The query parameters that the server accepted. */
  readonly query: string;
}

export async function applyClusterFile(files: ConfigFiles, options: ApplyOptions, command: Command): Promise<void> {
  const file = files.path;
  const context = apiContext(command);
  const { client, format } = context;
  const proposal = await prepare(client, files, options);
  const { source, others, merge, warning } = proposal;
  const guarding = await guardQuery(client, options);
  // Keep stdout clean for JSON and YAML. A user who is prompted still sees the changes on stderr.
  const print = format === 'table' ? show : remark;
  if (others !== null) await printConcurrentChanges(others, print);
  const forceQuery = options.force === true ? 'force=true' : '';
  const keep = options.exact === true ? '' : keepQuery(proposal);
  const { changes, body, revision, query } = await dryRun(client, proposal, joinQueries(forceQuery, keep));
  const surprises = (changes !== '' || others !== null) && warning !== undefined ? [warning] : [];
  for (const text of surprises) remark(colors.yellow(`warning: ${text}`));
  if (options.strict === true) rejectWarnings([...source.warnings, ...surprises]);
  // After a merge, or if values were kept, the file differs from the new revision and must not name it.
  const isSame = others === null && (body.kept ?? []).length === 0;
  if (changes !== '' && (format === 'table' || options.yes !== true))
    print(others === null ? changes : `Changes in this file:\n${changes}`);
  if (others !== null) rejectUnconfirmedMerge(file, others, options);
  if (options.dryRun === true) return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', body);
  if (changes === '') {
    if (proposal.fileBase?.identity) await write(client, proposal, joinQueries({ wait: 'commit' }, query), revision);
    const joined = await showWritten(context, 'no changes', body, { ...options, isWhole: isSame });
    if (isRejected(joined)) return;
    return advanceBase(
      client,
      proposal,
      isSame ? body.revision : null,
      joined?.endedAt === null ? 'undecided' : undefined,
    );
  }
  const question =
    others === null ? 'Apply these changes?' : 'Apply the changes in this file and keep the other changes?';
  if (options.yes !== true && !(await confirm(question))) throw new CliError(EXIT.failure, 'nothing was changed');
  const writing = write(client, proposal, joinQueries({ wait: options.wait }, guarding, query), revision);
  const written = await source.withLocations(whenWritten(client, writing, body.revision), merge);
  const [sentence, result] = [`revision ${written.revision}`, { ...written, diff: body.diff }];
  const equal = isSame ? written.revision : null;
  const guard = await showWritten(context, sentence, result, options);
  // The file keeps its revision comment, so that its corrected version does not conflict with the undo.
  if (isRejected(guard)) return;
  if (written.guarded === true && (guard === null || guard.endedAt === null))
    return advanceBase(client, proposal, equal, 'undecided');
  await advanceBase(client, proposal, equal);
  // A file without a revision comment was not saved from the cluster, so `get config` must not replace it.
  if (isSame || proposal.fileBase === null) return;
  const { identity } = proposal.fileBase;
  if ((identity?.commit ?? identity?.path) !== undefined) return;
  if (file === '-')
    return remark(`The input is now out of date. Before you edit it again, save it with: ${FLOTILLA} get config`);
  return remark(`${file} is now out of date. Before you edit it again, run: ${FLOTILLA} get config > ${file}`);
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
  const committed = file === '-' ? 'If the file is kept in Git, always add --commit "$(git rev-parse HEAD)". ' : '';
  const merging = changed === null ? '' : 'To keep those changes, add --merge. ';
  throw new FlotillaError('REVISION_MISMATCH', `${message}; nothing was changed`, {
    details: conflicts.map((path) => ({ path, message: 'changed in both the file and the cluster' })),
    hint: `${committed}${merging}To replace the configuration with the file, add --overwrite. If the file should always win, delete the revision comment on its first line.`,
  });
}

/**
 * Makes the next `apply` compare from the revision that equals the file, if there is one. While a guard can still undo
 * the change, the file keeps its revision comment.
 */
async function advanceBase(
  client: ApiClient,
  { source, fileBase }: Proposal,
  revision: number | null,
  guard?: 'undecided',
): Promise<void> {
  if (fileBase === null) return;
  const equal = revision === null ? null : await originAt(client, revision);
  const isRecorded = await recordCommit(client, fileBase, equal).catch((error: unknown) => {
    // The change is already applied, so this must not fail the command.
    remark(`cannot record the commit, so repeat this command before you apply the next one: ${errorText(error)}`);
    return false;
  });
  if (guard === undefined && equal !== null) renewComment(source, fileBase, equal, isRecorded);
  if (guard === 'undecided' && !isRecorded && fileBase.identity === null && source.path !== '-')
    remark(`If the change stays, run this before you edit the file again: ${FLOTILLA} get config > ${source.path}`);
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

export async function diffClusterFile(files: ConfigFiles, options: DiffOptions, command: Command): Promise<void> {
  const { client, format } = apiContext(command);
  const proposal = await prepare(client, files, options);
  const { others } = proposal;
  if (others !== null) await printConcurrentChanges(others, format === 'table' ? show : remark);
  const { changes, body } = await dryRun(client, proposal, keepQuery(proposal));
  const hidesDifferences = changes === '' && (others !== null || (body.kept ?? []).length > 0);
  const diff = hidesDifferences ? await exactDiff(client, proposal.source) : body.diff;
  if (format !== 'table') show(renderValue(format, diff ?? body.diff));
  if (diff?.changes.length === 0) return;
  if (hidesDifferences) remark('The file differs from the cluster, but only in values that apply does not replace.');
  else if (format === 'table') show(others === null ? changes : `Changes in this file:\n${changes}`);
  process.exitCode = EXIT.failure;
}
