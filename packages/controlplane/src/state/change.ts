/** A compact record of what one log entry changed. History and audit rows are built from it on demand. */
import type { RowHash } from './hash.ts';
import type { AuditRow, HistoryRow, Origin, Ownership, UndoRow } from './rows.ts';

/** Describes a change. It must be immutable, because its properties may be read much later. */
export interface ChangeDescription {
  readonly isWeightOnly?: boolean;
  readonly target: string;
  /** A one-line, human-readable summary. */
  readonly summary: string;
  /** The previous rows. Absent if the configuration did not change. */
  readonly undo?: UndoRow;
  readonly ownership?: Ownership | undefined;
  /** An upper bound on the UTF-8 bytes that this adds to a history row. If absent, the row is hashed to measure it. */
  readonly maxBytes?: number;
  /** Frequent changes hash the JSON of `undo` without building it. */
  writeUndo?(hash: RowHash): void;
}

/** The maximum size in bytes of one character in JSON, as in `\u001f`. */
export const CHAR_MAX_BYTES = 6;
/** An upper bound for the keys and numbers in a history row. */
const ENVELOPE_MAX_BYTES = 300;

export class Change implements Origin {
  readonly index: number;
  readonly previousRevision: number;
  /** The configuration revision after the change. */
  readonly revision: number;
  readonly timeMs: number;
  readonly author: string;
  readonly source: string;
  readonly action: string;
  readonly description: ChangeDescription;

  constructor(
    { index, timeMs, author, source, action }: Origin,
    revisions: [previous: number, now: number],
    description: ChangeDescription,
  ) {
    this.index = index;
    this.previousRevision = revisions[0];
    this.revision = revisions[1];
    this.timeMs = timeMs;
    this.author = author;
    this.source = source;
    this.action = action;
    this.description = description;
  }

  /** An upper bound on the UTF-8 size of the history row, or Infinity if it is unknown. */
  get historyMaxBytes(): number {
    const { maxBytes = Infinity } = this.description;
    const chars = this.author.length + this.source.length + this.action.length;
    return ENVELOPE_MAX_BYTES + chars * CHAR_MAX_BYTES + maxBytes;
  }
}

export function historyRow(change: Change): HistoryRow {
  const { revision, previousRevision, timeMs, author, source, action } = change;
  const { summary, undo = {}, ownership } = change.description;
  const row = { revision, previousRevision, timeMs, author, source, action, summary, undo };
  if (ownership === undefined) return row;
  const { owners, discardsAfter } = ownership;
  return { ...row, owners, ...(discardsAfter && { discardsAfter }) };
}

export function auditRow(change: Change): AuditRow {
  const { index, timeMs, author, source, action, revision } = change;
  const { target, summary } = change.description;
  return { index, timeMs, author, source, action, target, summary, revision };
}

/** Returns a row of the history or the audit trail without its wording. */
export const withoutSummary = (row: { readonly summary: string }): object => ({ ...row, summary: '' });

/** Writes the row of a change into a hash, with `summary` in place of its own. */
export type ChangeWriter = (hash: RowHash, change: Change, summary: string) => void;

/** Feeds the JSON of `[index, historyRow(change)]` into the hash without building it. */
export function writeHistoryRow(hash: RowHash, change: Change, summary: string): void {
  const { description } = change;
  writeKey(hash, change);
  hash.raw('{"revision":');
  hash.number(change.revision);
  hash.raw(',"previousRevision":');
  hash.number(change.previousRevision);
  hash.raw(',"timeMs":');
  hash.number(change.timeMs);
  writeAuthorship(hash, change);
  hash.raw(',"summary":');
  hash.text(summary);
  hash.raw(',"undo":');
  if (description.writeUndo === undefined) hash.value(description.undo ?? {});
  else description.writeUndo(hash);
  if (description.ownership !== undefined) writeOwnership(hash, description.ownership);
  hash.raw('}]');
}

function writeOwnership(hash: RowHash, { owners, discardsAfter }: Ownership): void {
  hash.raw(',"owners":');
  hash.value(owners);
  if (discardsAfter === undefined) return;
  hash.raw(',"discardsAfter":');
  hash.value(discardsAfter);
}

/** Feeds the JSON of `[index, auditRow(change)]` into the hash without building it. */
export function writeAuditRow(hash: RowHash, change: Change, summary: string): void {
  const { description } = change;
  writeKey(hash, change);
  hash.raw('{"index":');
  hash.number(change.index);
  hash.raw(',"timeMs":');
  hash.number(change.timeMs);
  writeAuthorship(hash, change);
  hash.raw(',"target":');
  hash.text(description.target);
  hash.raw(',"summary":');
  hash.text(summary);
  hash.raw(',"revision":');
  hash.number(change.revision);
  hash.raw('}]');
}

/** History and audit rows are both keyed by log index. */
function writeKey(hash: RowHash, { index }: Change): void {
  hash.raw('["');
  hash.number(index);
  hash.raw('",');
}

function writeAuthorship(hash: RowHash, change: Change): void {
  hash.raw(',"author":');
  hash.text(change.author);
  hash.raw(',"source":');
  hash.text(change.source);
  hash.raw(',"action":');
  hash.text(change.action);
}
