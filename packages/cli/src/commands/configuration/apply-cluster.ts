/**
 * Applies or compares a file that holds the whole configuration. Changes made in the cluster since the file was saved
 * are shown, and are reverted only on request.
 */
import { type ConfigDiff, errorText, EXIT, isSame, oneLine } from '@flotilla/shared';
import type { ApplyOptions } from '../../apps/index.ts';
import { type ApiClient, joinQueries, nullOn } from '../../client/index.ts';
import { type ApiContext, confirm } from '../../command-base/index.ts';
import {
  type ConfigFiles,
  NO_ORIGIN,
  originAt,
  originOf,
  recordCommit,
  rejectWarnings,
  renewComment,
} from '../../document/index.ts';
import { confirmedApps, guardQuery, isRejected, remarkAffected, showWritten, whenWritten } from '../../guards/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { colors, printerOf, remark, renderValue, show, showDone, warn } from '../../output/index.ts';
import {
  dryRun,
  type DryRunResult,
  identityOf,
  keepQuery,
  keptValues,
  prepare,
  preview,
  type Proposal,
  write,
} from './apply-proposal.ts';
import { type Refusal, refusalError, refusalText } from './apply-refusals.ts';

type Choices = Pick<ApplyOptions, 'yes' | 'merge' | 'overwrite' | 'exact' | 'force'>;

export async function applyClusterFile(context: ApiContext, files: ConfigFiles, options: ApplyOptions): Promise<void> {
  const { client, format } = context;
  const proposal = await prepare(client, files, options);
  const { source, others, merge, decision } = proposal;
  if (decision.action === 'refuse' && decision.refusal === 'no-base')
    throw refusalError({ reason: 'no-base', path: files.path, paths: [] });
  const guarding = await guardQuery(client, { ...options, changeApps: undefined });
  const print = printerOf(format);
  await printConcurrentChanges(proposal, print);
  const previewed = await dryRunWith(client, proposal, options);
  const { body, query } = previewed;
  const changes = await preview(proposal, body);
  const conflicts = conflictsOf(proposal, previewed, options);
  if (conflicts.length > 0)
    print(
      colors.bold(`Changed in both the file and the cluster:\n${conflicts.map((path) => `  ${path}`).join('\n')}\n`),
    );
  const refusal = await refusalOf(client, proposal, previewed, options);
  const surprises = changes === '' ? [] : surprisesOf(files, proposal, options);
  if (refusal !== null && options.dryRun === true)
    surprises.push(`without --dry-run, this fails: ${refusalText(refusal)}`);
  for (const text of surprises) warn(text);
  if (options.strict === true) rejectWarnings([...source.warnings, ...surprises]);
  // After a merge, or if values were kept, the file differs from the new revision and must not name it.
  const isEqual = merge === undefined && keptValues(body).length === 0;
  if (changes !== '' && (format === 'table' || options.yes !== true))
    print(others === undefined ? changes : `Changes in this file:\n${changes}`);
  remarkAffected(body);
  if (options.dryRun === true) return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', body);
  if (refusal !== null) throw refusalError(refusal);
  const advance = (result: number, guard?: 'undecided') =>
    advanceBase(client, proposal, { revision: result, isEqual, guard }, options.commit);
  if (changes === '') {
    // An old pipeline that runs again must not become the base of later commits.
    if (identityOf(proposal, body) !== null && proposal.fileBase?.isOutdated !== true)
      await write(client, proposal, joinQueries({ wait: 'commit' }, query), body);
    const joined = await showWritten(context, 'no changes', body, { ...options, isWhole: isEqual });
    if (isRejected(joined)) return;
    return advance(body.revision, joined?.endedAt === null ? 'undecided' : undefined);
  }
  if (options.yes !== true) await confirm(questionOf(proposal, conflicts));
  const changeApps = options.yes === true ? options.changeApps : confirmedApps(body, options);
  const writing = write(client, proposal, joinQueries({ wait: options.wait, changeApps }, guarding, query), body);
  const written = await source.withLocations(whenWritten(client, writing, body.revision), merge);
  const guard = await showWritten(context, `revision ${written.revision}`, { ...written, diff: body.diff }, options);
  // The file keeps its revision comment, so that its corrected version does not conflict with the undo.
  if (isRejected(guard)) return;
  if (written.guarded === true && (guard === null || guard.endedAt === null))
    return advance(written.revision, 'undecided');
  await advance(written.revision);
  if (!isEqual) remarkIfOutOfDate(proposal);
}

async function dryRunWith(client: ApiClient, proposal: Proposal, options: ApplyOptions): Promise<DryRunResult> {
  const query = joinQueries({ force: options.force }, keepQuery(proposal, options.exact));
  const result = await dryRun(client, proposal, query, options);
  if (options.overwrite !== true || doubtfulOf(proposal, result).length === 0) return result;
  return dryRun(client, proposal, joinQueries(query, 'keepDoubtful=false'), options);
}

/** With a certain base, the server knows what the file has edited. */
const doubtfulOf = ({ isBaseCertain }: Proposal, { body }: DryRunResult): readonly string[] =>
  isBaseCertain === true ? [] : (body.doubtful ?? []);

function conflictsOf({ others }: Proposal, { body }: DryRunResult, { overwrite }: Choices): string[] {
  return overwrite === true ? [] : [...new Set([...(others?.conflicts ?? []), ...(body.conflicts ?? [])])];
}

/** Completes the decision with what only the server can compare: secrets, and the values that it keeps. */
async function refusalOf(
  client: ApiClient,
  proposal: Proposal,
  previewed: DryRunResult,
  options: Choices,
): Promise<Refusal | null> {
  const {
    decision,
    since,
    source: { path },
  } = proposal;
  if (options.overwrite === true) return null;
  if (decision.action === 'refuse') return { reason: decision.refusal, path, since, paths: decision.paths };
  const doubtful = doubtfulOf(proposal, previewed);
  if (doubtful.length > 0) return { reason: 'doubtful', path, paths: doubtful };
  const conflicts = conflictsOf(proposal, previewed, options);
  if (conflicts.length > 0 && options.yes === true) return { reason: 'conflict', path, paths: conflicts };
  if (decision.action !== 'merge' || decision.refusal === null || options.merge === true) return null;
  const isHarmless = options.exact !== true && (await needsNoMerge(client, proposal, previewed.body.diff, options));
  return isHarmless ? null : { reason: 'changed', path, since, paths: [] };
}

/** Whether the file alone has the effect of the merge, because others have changed only what `apply` keeps anyway. */
async function needsNoMerge(
  client: ApiClient,
  proposal: Proposal,
  { changes }: ConfigDiff,
  options: Choices,
): Promise<boolean> {
  const { own, base, input, hasApps } = proposal;
  // The author of an edit should know of drains and renewals, whereas apps do not concern the file.
  const values = changes.length === 0 ? ['certificates', 'states'] : [];
  const keep = [...values, ...(hasApps ? ['apps'] : [])].join(',');
  if (keep === '') return false;
  const query = { keep, base, input, force: options.force };
  const alone = await client
    .dryRun('PUT /v1/config', { query, yaml: JSON.stringify(own) })
    .catch(nullOn('INVALID_CONFIG', 'CONFLICT'));
  return alone !== null && isSame(alone.diff.changes, changes);
}

/** Returns warnings if a revision comment does not protect the changes of others, although the user may expect it to. */
function surprisesOf(
  { files, isDirectory }: ConfigFiles,
  { decision, since }: Proposal,
  options: ApplyOptions,
): string[] {
  if (options.overwrite === true) return [];
  if (decision.action === 'restore') return [`the file equals revision ${since}, so it reverts the later changes`];
  if (since !== undefined || files.every(({ text }) => originOf(text) === null)) return [];
  return [
    `${isDirectory ? 'revision comments do not count in a directory' : 'the file was saved from another cluster'}, so nothing is merged`,
  ];
}

function questionOf({ others }: Proposal, conflicts: readonly string[]): string {
  if (conflicts.length > 0) return 'Let the file win the conflicts, and keep the other changes?';
  return others === undefined ? 'Apply these changes?' : 'Apply the changes in this file and keep the other changes?';
}

async function printConcurrentChanges({ others, since }: Proposal, print: (text: string) => void): Promise<void> {
  if (others === undefined) return;
  const authors = [...new Set(others.items.map(({ author }) => author || 'anonymous'))]
    .reverse()
    .map(oneLine)
    .join(', ');
  const { renderBetween } = await import('../../output/diff.ts');
  print(`Changed since revision ${since} by ${authors}:\n${renderBetween(others.before, others.after)}\n`);
}

/** The next version of a file can be merged only if the cluster can recognize it. */
function remarkIfOutOfDate({ fileBase, source: { path } }: Proposal): void {
  // A file without a revision comment was not saved from the cluster, so `get config` must not replace it.
  if (fileBase === null || (fileBase.identity.commit ?? fileBase.identity.path) !== undefined) return;
  if (path === '-')
    remark(`The input is now out of date. Before you edit it again, save it with: ${FLOTILLA} get config`);
  else remark(`${path} is now out of date. Before you edit it again, run: ${FLOTILLA} get config > ${path}`);
}

/**
 * Makes the next `apply` compare from the revision that equals the file, if there is one. While a guard can still undo
 * the change, the file keeps its revision comment.
 */
async function advanceBase(
  client: ApiClient,
  { source, fileBase }: Proposal,
  {
    revision,
    isEqual,
    guard,
  }: { readonly revision: number; readonly isEqual: boolean; readonly guard: 'undecided' | undefined },
  commit: string | undefined,
): Promise<void> {
  if (fileBase === null && commit === undefined) return;
  const equal = isEqual ? await originAt(client, revision) : null;
  const record = fileBase ?? { saved: NO_ORIGIN, commit: commit ?? null, gitPath: null, applied: null };
  const isRecorded = await recordCommit(client, record, equal).catch((error: unknown) => {
    // The change is already applied, so this must not fail the command.
    remark(`cannot record the commit, so repeat this command before you apply the next one: ${errorText(error)}`);
    return false;
  });
  if (fileBase === null) return;
  if (guard === undefined && equal !== null) renewComment(source, fileBase, equal, isRecorded);
}

/** Compares without merging or keeping values. Returns null if the file needs a key or secret that is gone. */
async function exactDiff(client: ApiClient, proposal: Proposal): Promise<ConfigDiff | null> {
  const request = { query: keepQuery(proposal, true), yaml: JSON.stringify(proposal.own) };
  return (await client.dryRun('PUT /v1/config', request).catch(nullOn('INVALID_CONFIG')))?.diff ?? null;
}

export async function diffClusterFile(context: ApiContext, files: ConfigFiles, options: ApplyOptions): Promise<void> {
  const { client, format } = context;
  const proposal = await prepare(client, files, options);
  const { others } = proposal;
  await printConcurrentChanges(proposal, printerOf(format));
  const previewed = await dryRun(client, proposal, keepQuery(proposal));
  const { body } = previewed;
  const changes = await preview(proposal, body);
  remarkAffected(body);
  const refusal = await refusalOf(client, proposal, previewed, { yes: true });
  if (refusal !== null) warn(`apply --yes would fail: ${refusalText(refusal)}`);
  const hidesDifferences = changes === '' && (others !== undefined || keptValues(body).length > 0);
  const diff = hidesDifferences ? await exactDiff(client, proposal) : body.diff;
  if (format !== 'table') show(renderValue(format, diff ?? body.diff));
  if (diff?.changes.length === 0) return;
  if (hidesDifferences) remark('The file differs from the cluster, but only in values that apply does not replace.');
  else if (format === 'table') show(others === undefined ? changes : `Changes in this file:\n${changes}`);
  process.exitCode = EXIT.failure;
}
