/** The errors with which `apply` refuses a whole-cluster file. Each names what the user can do instead. */
import { FlotillaError, oneLine } from '@flotilla/shared';
import type { Decision } from '../../document/index.ts';
import { FLOTILLA } from '../../invocation.ts';

export interface Refusal {
  /** `doubtful` concerns a secret, certificate or backend state, whose history only the server knows. */
  readonly reason: NonNullable<Extract<Decision, { refusal: unknown }>['refusal']> | 'doubtful';
  /** The path of the file, or `-`. */
  readonly path: string;
  /** The revision that the file is based on. */
  readonly since?: number | undefined;
  /** The values in question. */
  readonly paths: readonly string[];
}

const OVERWRITE = 'To replace the configuration with the file, add --overwrite.';
const SAVE = `save the configuration with ${FLOTILLA} get config, and repeat your edits in that file`;
const COMMIT = '--commit "$(git rev-parse HEAD)"';
const UNCLEAR = 'either an edit in the file or a change of others';

function textsOf({ reason, path, since }: Refusal): [message: string, hint: string, detail?: string] {
  const name = path === '-' ? 'the input' : path;
  const committed =
    path === '-'
      ? `If the file is kept in Git, always add ${COMMIT}, and --overwrite once if this error remains. `
      : '';
  switch (reason) {
    case 'no-base':
      return [
        `--merge needs a single file whose first line names a revision of this cluster, and ${name} is none`,
        `To keep what the cluster has, ${SAVE}, or write each site as an app file. To replace the whole configuration, omit --merge.`,
      ];
    case 'lost':
      return [
        `${name} is based on a version that is no longer stored, so later changes cannot be merged`,
        `To keep those changes, ${SAVE}. ${OVERWRITE}`,
      ];
    case 'lineage':
      return [
        `cannot tell whether ${name} continues a file that was applied earlier, and the result depends on that`,
        `${committed}In a shallow clone, fetch the whole history (git fetch --unshallow). If the file is older than the one that was applied, use the newer one. Otherwise, ${SAVE}. ${OVERWRITE}`,
        UNCLEAR,
      ];
    case 'rollback':
      return [
        `a rollback has undone edits that ${name} still has`,
        `To keep the rollback, take those edits out of the file. To make them again, and discard all changes of others, add --overwrite. Otherwise, ${SAVE}.`,
        'rolled back, but not in the file',
      ];
    case 'saved-again':
      return [
        `${name} and its last applied version were saved from different revisions, and the result depends on that`,
        `To keep the changes of others, ${SAVE}. ${OVERWRITE}`,
        UNCLEAR,
      ];
    case 'conflict':
      return [
        `${name} conflicts with changes in the cluster`,
        `To let the file win these conflicts and keep the other changes, run the command on a terminal without --yes. Or ${SAVE}. ${OVERWRITE}`,
        'changed in both the file and the cluster',
      ];
    case 'changed':
      return [
        `${name} is based on revision ${since}, but the configuration has changed since then`,
        `${committed}To keep those changes, add --merge. ${OVERWRITE}`,
      ];
    case 'doubtful':
      return [
        `cannot tell whether ${name} is out of date or reverts a change`,
        'To apply these values, add --overwrite. To keep the current ones, copy them from get config into the file; for a secret, that is "(kept)".',
        'another file has set a different value',
      ];
  }
}

export function refusalError(refusal: Refusal): FlotillaError {
  const [message, hint, detail = ''] = textsOf(refusal);
  const details = refusal.paths.map((path) => ({ path, message: detail }));
  return new FlotillaError('REVISION_MISMATCH', `${message}; nothing was changed`, { details, hint });
}

/** For a command that changes nothing anyway. */
export const refusalText = (refusal: Refusal): string =>
  oneLine(`${textsOf(refusal)[0]}${refusal.paths.length === 0 ? '' : ` (${refusal.paths.join(', ')})`}`);
