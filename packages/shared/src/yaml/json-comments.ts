/** Comments in JSON, which editors allow in their own files. */

const COMMENT = String.raw`//[^\r\n]*|/\*[^]*?\*/`;
const JSON_TOKEN = String.raw`[\s{}[\],:]+|"[^"\\\n]*(?:\\.[^"\\\n]*)*"|-?\d[\d.eE+-]*|true|false|null`;

/**
 * Replaces the comments of a JSON object with spaces, so that lines and columns stay the same. Input that contains
 * non-JSON tokens is returned unchanged, because in YAML, comment markers occur in unquoted URLs and paths.
 */
export function blankJsonComments(text: string): string {
  if (!/^\s*[{/]/.test(text) || !/\/[/*]/.test(text)) return text;
  const tokens = new RegExp(`(${COMMENT})|${JSON_TOKEN}`, 'y');
  let [result, copied] = ['', 0];
  while (tokens.lastIndex < text.length) {
    const token = tokens.exec(text);
    if (token === null) return text;
    if (token[1] === undefined) continue;
    result += text.slice(copied, token.index) + token[1].replace(/[^\r\n]+/g, (line) => ' '.repeat(line.length));
    copied = tokens.lastIndex;
  }
  return result + text.slice(copied);
}
