/** Line diffs and three-way merges of documents. */
import { diffArrays } from 'diff';
import type { Edit, Span } from './outline.ts';

/** The lines `from` to `to` of the old text are replaced. Numbers start at 0, and lines include their line break. */
export interface Hunk extends Span {
  readonly removed: readonly string[];
  readonly added: readonly string[];
  /** The number of the first added line in the new text. */
  readonly at: number;
}

const DIFF_TIMEOUT_MS = 1000;
const CONFLICT = /^<{7} .*\n([^]*?)^={7}\n([^]*?)^>{7} .*\n?/gm;

const linesOf = (text: string): readonly string[] => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/** If the texts are too different to be compared in time, one hunk covers everything but their common ends. */
export function hunksOf(oldText: string, newText: string, timeoutMs = DIFF_TIMEOUT_MS): Hunk[] {
  if (oldText === newText) return [];
  const [before, after] = [linesOf(oldText), linesOf(newText)];
  const shortest = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shortest && before[head] === after[head]) head++;
  while (head + tail < shortest && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const [removed, added] = [before.slice(head, before.length - tail), after.slice(head, after.length - tail)];
  const parts = removed.length > 0 && added.length > 0 ? diffArrays(removed, added, { timeout: timeoutMs }) : undefined;
  if (parts === undefined) return [{ from: head, to: head + removed.length, at: head, removed, added }];
  const hunks: Hunk[] = [];
  let [from, at, to, end] = [head, head, head, head];
  for (const part of [...parts, { added: false, removed: false, count: 0 }]) {
    if (part.added) end += part.count;
    else if (part.removed) to += part.count;
    else {
      if (to > from || end > at)
        hunks.push({ from, to, at, removed: before.slice(from, to), added: after.slice(at, end) });
      from = to += part.count;
      at = end += part.count;
    }
  }
  return hunks;
}

/** Returns edits that leave the common lines alone, so that the cursor and the scroll position stay with them. */
export function editsBetween(oldText: string, newText: string): Edit[] {
  let [line, from] = [0, 0];
  return hunksOf(oldText, newText).map((hunk) => {
    for (; line < hunk.from; line++) from = oldText.indexOf('\n', from) + 1;
    return { from, to: from + hunk.removed.join('').length, insert: hunk.added.join('') };
  });
}

type Side = 'mine' | 'theirs';
type Group = { from: number; to: number; readonly hunks: (Hunk & { readonly side: Side })[] };

const isInPlace = ({ removed, added }: Hunk): boolean => removed.length === added.length;

/**
 * Groups the hunks that affect each other. That includes adjacent ones, unless both only modify lines: a field that is
 * added to a list item must not move to the previous item because the other side has removed that item.
 */
function groupsOf(hunks: Group['hunks']): Group[] {
  const groups: Group[] = [];
  for (const hunk of hunks.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const group = groups.at(-1);
    const touches = group?.to === hunk.from && ![hunk, ...group.hunks].every(isInPlace);
    if (group !== undefined && (hunk.from < group.to || touches)) {
      group.hunks.push(hunk);
      group.to = Math.max(group.to, hunk.to);
    } else groups.push({ from: hunk.from, to: hunk.to, hunks: [hunk] });
  }
  return groups;
}

/** Where both sides have changed the same lines, the result has both versions between markers, as in Git. */
export function merge(base: string, texts: Readonly<Record<Side, string>>, theirName: string): string {
  const ended = (text: string): string => (text === '' || text.endsWith('\n') ? text : `${text}\n`);
  const lines = linesOf(ended(base));
  const hunks = (['mine', 'theirs'] as const).flatMap((side) =>
    hunksOf(ended(base), ended(texts[side])).map((hunk) => ({ ...hunk, side })),
  );
  const original = (from: number, to?: number): string => lines.slice(from, to).join('');
  const version = (group: Group, wanted: Side): string => {
    const own = group.hunks.filter(({ side }) => side === wanted);
    const parts = own.map(
      ({ from, added }, index) => original(own[index - 1]?.to ?? group.from, from) + added.join(''),
    );
    return parts.join('') + original(own.at(-1)?.to ?? group.from, group.to);
  };
  const groups = groupsOf(hunks);
  const parts = groups.map((group, index) => {
    const common = original(groups[index - 1]?.to ?? 0, group.from);
    const [old, mine, theirs] = [original(group.from, group.to), version(group, 'mine'), version(group, 'theirs')];
    if (mine === old || mine === theirs) return common + theirs;
    if (theirs === old) return common + mine;
    return `${common}<<<<<<< your draft\n${mine}=======\n${theirs}>>>>>>> ${theirName}\n`;
  });
  return parts.join('') + original(groups.at(-1)?.to ?? 0);
}

export interface Conflict extends Span {
  /** The possible resolutions of the conflict. */
  readonly choices: Readonly<Record<Side | 'both', string>>;
}

export function conflictsIn(text: string): Conflict[] {
  return Array.from(text.matchAll(CONFLICT), ({ 0: whole, 1: mine = '', 2: theirs = '', index }) => {
    // The side that is indented further continues the preceding item, so it must come first.
    const both = mine.search(/\S/) > theirs.search(/\S/) ? mine + theirs : theirs + mine;
    return { from: index, to: index + whole.length, choices: { mine, theirs, both } };
  });
}

const EXCERPT_LINES_MAX_COUNT = 6;
const EXCERPT_LINE_MAX_CHARS = 200;
const ENCODED = /^\s*[\w+/=]{40,}\s*$|-----(BEGIN|END) /;
/** The last line of base64 can be short. */
const ENCODED_END = /^\s*[\w+/=]+\s*$/;

/** Shortens lines for a preview: without their common indentation, and without the base64 of certificates and keys. */
export function excerpt(lines: readonly string[]): string {
  const shown: string[] = [];
  let wasEncoded = false;
  for (const line of lines) {
    if (shown.length > EXCERPT_LINES_MAX_COUNT) break;
    const isEncoded: boolean = ENCODED.test(line) || (wasEncoded && ENCODED_END.test(line));
    if (isEncoded && !wasEncoded) shown.push(line.replace(/\S[^]*/, '(encoded data)'));
    else if (!isEncoded && line.trim() !== '') shown.push(line.trimEnd().slice(0, EXCERPT_LINE_MAX_CHARS));
    wasEncoded = isEncoded;
  }
  const indentation = Math.min(...shown.map((line) => line.search(/[^ ]|$/)));
  return shown.map((line, at) => (at < EXCERPT_LINES_MAX_COUNT ? line.slice(indentation) : '…')).join('\n');
}
