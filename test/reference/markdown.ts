/** Markdown helpers for the generated reference pages. */

export const REGENERATE_COMMAND = './scripts/with-node node test/reference/main.ts';

export const code = (text: string): string => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);

/** Escapes characters that Markdown would read as HTML or emphasis. Code spans are left unchanged. */
export const escapeText = (text: string): string =>
  text.replaceAll(/`[^`]*`|[<*]/g, (match) => (match.length > 1 ? match : `\\${match}`));

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `|${'---|'.repeat(header.length)}`, ...rows.map(line)].join('\n');
}

/** Returns the anchor that GitHub generates for a heading. */
export const anchor = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

/** Joins blocks into a page that is marked as generated. Empty blocks are dropped. */
export function page(title: string, blocks: readonly string[]): string {
  const notice = `<!-- Generated from the code. Do not edit; run: ${REGENERATE_COMMAND} -->`;
  return `${[notice, `# ${title}`, ...blocks].filter((block) => block !== '').join('\n\n')}\n`;
}
