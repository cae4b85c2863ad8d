/** Applies or compares a cluster file. Edits that it would undo are shown, and are discarded only on request. */
import { EXIT } from '@flotilla/shared';
import type { ApplyOptions } from '../../apps/index.ts';
import { joinQueries } from '../../client/index.ts';
import { type ApiContext, confirm } from '../../command-base/index.ts';
import {
  COMMENT_IN_DIRECTORY,
  type ConfigFiles,
  describeEdits,
  originOf,
  refusalError,
  refusalOf,
  refusalText,
  rejectWarnings,
} from '../../document/index.ts';
import { confirmedApps, guardQuery, remarkAffected, showWritten, whenWritten } from '../../guards/index.ts';
import { printerOf, renderValue, show, showDone, warn } from '../../output/index.ts';
import { dryRun, isStored, keptValues, prepare, preview, type Proposal, write } from './apply-proposal.ts';

export async function applyClusterFile(context: ApiContext, files: ConfigFiles, options: ApplyOptions): Promise<void> {
  const { client, format } = context;
  const proposal = await prepare(client, files, options, true);
  const { source, edits, merge } = proposal;
  const guarding = await guardQuery(client, { ...options, changeApps: undefined });
  const print = printerOf(format);
  if (edits !== undefined) print(describeEdits(edits));
  const previewed = await dryRun(client, proposal, options);
  const changes = await preview(proposal, previewed);
  const asks = options.yes !== true && changes !== '';
  const needed = refusalOf(proposal, options, changes !== '');
  // The prompt offers the merge.
  const refusal = asks && needed?.isMergeable === true ? null : needed;
  const surprises = changes === '' ? [] : surprisesOf(files, proposal, options);
  if (refusal !== null && options.dryRun === true)
    surprises.push(`without --dry-run, this fails: ${refusalText(refusal)}`);
  for (const text of surprises) warn(text);
  if (options.strict === true) rejectWarnings([...source.warnings, ...surprises]);
  if (changes !== '' && (format === 'table' || options.yes !== true))
    print(edits === undefined ? changes : `Changes in this file:\n${changes}`);
  remarkAffected(previewed);
  if (options.dryRun === true)
    return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', previewed);
  if (refusal !== null) throw refusalError(refusal);
  const { commit } = options;
  if (changes === '') {
    // The file becomes the base all the same, for example if it has adopted an edit.
    if (!(await isStored(client, proposal, previewed)))
      await write(client, proposal, { query: { wait: 'commit' }, previewed, commit });
    const isWhole = merge === undefined && keptValues(previewed).length === 0;
    await showWritten(context, 'no changes', previewed, { ...options, isWhole });
    return;
  }
  if (asks)
    await confirm(
      edits === undefined ? 'Apply these changes?' : 'Apply the changes in this file and keep the other changes?',
    );
  const changeApps = asks ? confirmedApps(previewed, options) : options.changeApps;
  const query = joinQueries({ wait: options.wait, changeApps }, guarding);
  const writing = write(client, proposal, { query, previewed, commit });
  const written = await source.withLocations(whenWritten(client, writing, previewed.revision), merge);
  await showWritten(context, `revision ${written.revision}`, { ...written, diff: previewed.diff }, options);
}

/** Returns a warning if a revision comment does not protect the edits of others, although the user may expect it to. */
function surprisesOf({ files, isDirectory }: ConfigFiles, { missingBase }: Proposal, options: ApplyOptions): string[] {
  if (options.overwrite === true) return [];
  if (missingBase === 'foreign') return ['the file was saved from another cluster, so nothing is merged'];
  return isDirectory && files.some(({ text }) => originOf(text) !== null) ? [COMMENT_IN_DIRECTORY] : [];
}

/** Shows all that the file would change, including the edits that it would undo. */
export async function diffClusterFile(context: ApiContext, files: ConfigFiles, options: ApplyOptions): Promise<void> {
  const { client, format } = context;
  const proposal = await prepare(client, files, options, false);
  const { edits } = proposal;
  if (edits !== undefined) printerOf(format)(describeEdits(edits));
  const previewed = await dryRun(client, proposal, options);
  const changes = await preview(proposal, previewed);
  remarkAffected(previewed);
  if (format !== 'table') show(renderValue(format, previewed.diff));
  if (proposal.outdatedApps?.length) process.exitCode = EXIT.failure;
  if (changes === '') return;
  if (format === 'table') show(edits === undefined ? changes : `Changes with --overwrite:\n${changes}`);
  const refusal = refusalOf(proposal, {}, true);
  if (refusal !== null) warn(`apply --yes would fail: ${refusalText(refusal)}`);
  process.exitCode = EXIT.failure;
}
