/** Shows what a change of apps would take from others, and obtains the decision about it. */
import { type AppOutcome, FlotillaError, oneLine } from '@flotilla/shared';
import type { Query } from '../client/index.ts';
import { renderDiff } from '../output/diff.ts';

export interface DecisionOptions {
  readonly merge?: boolean;
  readonly overwrite?: boolean;
  readonly takeOver?: boolean;
}

export function decisionQuery({ merge, overwrite, takeOver }: DecisionOptions): Query {
  return { edits: merge ? 'merge' : overwrite ? 'overwrite' : undefined, takeOver: takeOver || undefined };
}

/** Returns the decisions that the apps need and the options lack. They are what the dry run has assumed. */
export function openDecisions(apps: readonly AppOutcome[], options: DecisionOptions): DecisionOptions {
  const isEdited = apps.some(({ edits }) => edits.length > 0);
  return {
    ...(isEdited && !options.merge && !options.overwrite && { overwrite: true }),
    ...(apps.some(({ takesOver }) => takesOver.length > 0) && !options.takeOver && { takeOver: true }),
  };
}

/** Returns a paragraph for the deleted apps, and one for each app that has edits or takes over a site. */
export function describeDecisions(apps: readonly AppOutcome[]): string[] {
  const pruned = apps.flatMap(({ name, change }) => (change === 'deleted' ? name : []));
  const paragraphs = apps.flatMap(({ name, edits, takesOver }) => [
    ...(edits.length === 0 ? [] : [`Edits of app ${name} since it was applied:\n${renderDiff({ changes: edits })}\n`]),
    ...(takesOver.length === 0 ? [] : [`App ${name} takes over: ${oneLine(takesOver.join(', '))}\n`]),
  ]);
  return pruned.length === 0 ? paragraphs : [`This deletes app ${pruned.join(', ')}.\n`, ...paragraphs];
}

/** `action` is the question for a change that needs no decision, without its question mark. */
export function questionFor(action: string, { overwrite, takeOver }: DecisionOptions): string {
  const also = [...(overwrite ? ['discard the edits (--merge keeps them)'] : []), ...(takeOver ? ['take over'] : [])];
  return `${[action, ...also].join(' and ')}?`;
}

/** Throws if a decision is open. For commands that cannot prompt. */
export function rejectOpenDecisions(apps: readonly AppOutcome[], { overwrite, takeOver }: DecisionOptions): void {
  const edited = apps.flatMap(({ name, edits }) => (overwrite && edits.length > 0 ? name : []));
  const unowned = apps.flatMap(({ takesOver }) => (takeOver ? takesOver : []));
  const reasons = [
    ...(overwrite ? [`this would undo the edits of app ${edited.join(', ')}`] : []),
    ...(takeOver ? [`this would replace what belongs to no app (${unowned.join(', ')})`] : []),
  ];
  if (reasons.length === 0) return;
  const remedies = [
    ...(overwrite
      ? ['To keep the edits, add --merge, or put them into the file. To discard them, add --overwrite.']
      : []),
    ...(takeOver ? ['To replace it as shown, add --take-over.'] : []),
  ];
  throw new FlotillaError('CONFLICT', `${reasons.join(', and ')}; nothing was changed`, { hint: remedies.join(' ') });
}

/** Throws if `--merge` would have to drop a part of either side, also in a dry run. */
export function rejectConflicts(apps: readonly AppOutcome[], { merge }: DecisionOptions): void {
  const paths = apps.flatMap(({ conflicts }) => conflicts);
  if (merge !== true || paths.length === 0) return;
  throw new FlotillaError('CONFLICT', 'the edits cannot be merged; nothing was changed', {
    details: paths.map((path) => ({ path, message: 'changed both in the file and by an edit' })),
    hint: 'Put the edits that you want into the file, and use --overwrite instead of --merge.',
  });
}
