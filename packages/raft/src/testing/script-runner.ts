/**
 * Runs scenario scripts, modeled on etcd/raft's interaction tests. A script consists of comments and blocks. Each block
 * is a command, a line of dashes and the expected trace, and ends at a blank line. `UPDATE=1` rewrites the traces;
 * review the diff afterwards.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { ScriptCommands } from './script-commands.ts';

const DASHES = '----';

interface Block {
  /** Blank lines and `#` comments before the command, kept as they are. */
  readonly prose: readonly string[];
  readonly command: string;
}

/**
 * Parses a script into its commands and trailing comments. Expected traces are skipped, as they are compared as text.
 */
export function parseScript(text: string): { readonly blocks: readonly Block[]; readonly tail: readonly string[] } {
  const blocks: Block[] = [];
  let prose: string[] = [];
  const lines = text.trimEnd().split('\n');
  for (let at = 0; at < lines.length; at += 1) {
    const line = lines[at] ?? '';
    if (line === '' || line.startsWith('#')) {
      prose.push(line);
      continue;
    }
    blocks.push({ prose, command: line });
    prose = [];
    if (lines[at + 1] === DASHES) {
      at += 1;
      while (at + 1 < lines.length && lines[at + 1] !== '') at += 1;
    }
  }
  return { blocks, tail: prose };
}

/** Runs a script and returns its text with the actual traces. */
function runScript(text: string): string {
  const { blocks, tail } = parseScript(text);
  const commands = new ScriptCommands();
  const out: string[] = [];
  for (const { prose, command } of blocks) {
    const trace = commands.run(command);
    // A trace ends with exactly one blank line.
    out.push(...(out.at(-1) === '' && prose[0] === '' ? prose.slice(1) : prose), command);
    if (trace.length > 0) out.push(DASHES, ...trace, '');
  }
  return `${[...out, ...tail].join('\n').trimEnd()}\n`;
}

/** Returns the script as stored and with the traces that the core produces now. The test passes if they are equal. */
export async function checkScript(path: string): Promise<{ readonly expected: string; readonly actual: string }> {
  const expected = await readFile(path, 'utf8');
  const actual = runScript(expected);
  if (process.env['UPDATE'] !== '1') return { expected, actual };
  if (actual !== expected) await writeFile(path, actual);
  return { expected: actual, actual };
}
