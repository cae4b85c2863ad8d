/** Decides whether a cluster file needs a decision, and words the refusal. */
import { FlotillaError, oneLine } from '@flotilla/shared';
import { FLOTILLA } from '../invocation.ts';
import type { Comparison, Edits } from './cluster-edits.ts';

export interface Refusal {
  /** Whether `--merge` would avoid it. */
  readonly isMergeable: boolean;
  readonly message: string;
  readonly hint: string;
  /** The values that the file and an edit have changed differently. */
  readonly conflicts: readonly string[];
}

interface Decision {
  readonly merge?: boolean;
  readonly overwrite?: boolean;
}

const OVERWRITE = 'To replace the configuration with the file, add --overwrite.';
const SAVE = `save the configuration with ${FLOTILLA} get config, and repeat your changes in that file`;

/** `hasChanges` is whether the dry run of the file found any. */
export function refusalOf(
  { path, edits, missingBase }: Comparison,
  { merge, overwrite }: Decision,
  hasChanges: boolean,
): Refusal | null {
  if (overwrite === true) return null;
  const name = path === '-' ? 'the input' : path;
  const final = { isMergeable: false, conflicts: [] };
  if (missingBase === 'lost' && hasChanges)
    return {
      ...final,
      message: `${name} is based on a revision that is no longer stored, so later edits cannot be found`,
      hint: `To keep those edits, ${SAVE}. ${OVERWRITE}`,
    };
  if (missingBase !== undefined && merge === true && hasChanges)
    return {
      ...final,
      message: `--merge needs a file that was read from this cluster or applied to it before, and ${name} is neither`,
      hint: `To keep what the cluster has, ${SAVE}, or write each site as an app file. To replace the whole configuration, omit --merge.`,
    };
  if (edits === undefined) return null;
  if (edits.conflicts.length > 0)
    return {
      ...final,
      conflicts: edits.conflicts,
      message: `${name} conflicts with edits of the cluster, so they cannot be merged`,
      hint: 'Put the edits that you want into the file, and use --overwrite.',
    };
  if (merge === true) return null;
  return {
    ...final,
    isMergeable: true,
    message: `${name} would undo edits of the cluster`,
    hint: 'To keep the edits, add --merge, or put them into the file. To discard them, add --overwrite.',
  };
}

export function refusalError({ message, hint, conflicts }: Refusal): FlotillaError {
  const details = conflicts.map((path) => ({ path, message: 'changed both in the file and by an edit' }));
  return new FlotillaError('REVISION_MISMATCH', `${message}; nothing was changed`, { details, hint });
}

/** For a command that changes nothing anyway. */
export const refusalText = ({ message, conflicts }: Refusal): string =>
  oneLine(conflicts.length === 0 ? message : `${message} (${conflicts.join(', ')})`);

export function describeEdits({ since, authors, text }: Edits): string {
  const by = authors.length === 0 ? '' : ` by ${oneLine(authors.join(', '))}`;
  return `Changed since revision ${since}${by}:\n${text}\n`;
}
