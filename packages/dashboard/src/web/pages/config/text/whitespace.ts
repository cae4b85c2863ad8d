/** Indents new lines, and repairs the white space of pasted text. */
import { syntaxProblems } from './problems.ts';

const INDENT_COLUMNS = 2;

/** Returns the column in which the line after `line` starts. */
export function nextIndentation(line: string): number {
  const [start = ''] = /^ *(- +)*/.exec(line) ?? [];
  const content = line.slice(start.length).replace(/(^|\s+)#.*|\s+$/, '');
  if (/(:|: [|>][+-]?|[{[])$/.test(content)) return start.length + INDENT_COLUMNS;
  // The fields of an item are aligned. After an item without fields, the next dash follows.
  return /^[^{[]*: /.test(content) ? start.length : line.search(/[^ ]|$/);
}

/** YAML forbids tabs for indentation. A tab is as wide as the smallest indentation that is written with spaces. */
function withoutTabs(text: string): string {
  const widths = new Set(Array.from(text.matchAll(/^ +(?=\S)/gm), ([spaces]) => spaces.length));
  const tabWidth = widths.size === 0 ? INDENT_COLUMNS : Math.min(...widths);
  return text.replace(/^[ \t]+/gm, (indentation) =>
    ' '.repeat(indentation.split('').reduce((at, char) => at + (char === '\t' ? tabWidth - (at % tabWidth) : 1), 0)),
  );
}

/** `before` is the text between the start of the line and the cursor. */
export function repairPasted(pasted: string, before: string): string {
  const text = pasted
    .replace(/^\uFEFF/, '')
    .replace(/\r\n?/g, '\n')
    // Text from web pages is often indented with no-break spaces.
    .replace(/^[ \u00A0]+/gm, (indentation) => ' '.repeat(indentation.length));
  if (text.startsWith('-----BEGIN ') && /^ +$|: $/.test(before)) {
    const isAfterKey = before.trim() !== '';
    const lineBreak = `\n${' '.repeat(nextIndentation(before))}`;
    return `${isAfterKey ? `|${lineBreak}` : ''}${text.trimEnd().replaceAll('\n', lineBreak)}`;
  }
  // In valid YAML, such tabs are part of a value, for example of the body of a response.
  return /^\t/m.test(text) || (/^ +\t/m.test(text) && syntaxProblems(text).length > 0) ? withoutTabs(text) : text;
}
