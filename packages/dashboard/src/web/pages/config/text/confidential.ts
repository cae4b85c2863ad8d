/** Removes private keys and the values of secrets from a draft, so that it can be stored in the browser. */
import { type Edit, edited, field, lineEnd, outline, scalarText, type YamlNode } from './outline.ts';

/** The node rejects both replacements, so a draft cannot be applied as if it still had the values. */
const NO_KEY = '(removed)';
const NO_VALUE = '""';
const KEPT = '(kept)';
const NAME = /^[a-z0-9-]{0,63}$/;
const HARMLESS_IN_SECRETS =
  /["']?(?:secrets["']?\s*:|name["']?\s*:[ \t]*["']?[a-z0-9-]{0,63}["']?|value["']?\s*:[ \t]*(?:["']?\(kept\)["']?|""|(?=\n)))|[\s,[\]{}-]/g;
const ALIAS = /[:,[-]\s+\*/;
/** Matches what may be confidential in any place, such as a comment or a line with the wrong indentation. */
const SUSPICIOUS = /PRIVATE KEY|\b(?:value|keyPem)["']?\s*:(?![ \t]*(?:["']?\((?:kept|removed)\)|""|''))/g;

/** Any text among the secrets may be a value in the wrong place, so the list is written again from their names. */
function secretEdits(text: string, root: YamlNode): Edit[] {
  return root.entries.flatMap(({ key, from, to: end, value }, index) => {
    if (key !== 'secrets') return [];
    const to = root.isFlow ? end : (root.entries[index + 1]?.from ?? text.length);
    const section = text.slice(from, to);
    const hasValues = section.replace(HARMLESS_IN_SECRETS, '') !== '' || section.search(SUSPICIOUS) >= 0;
    if (!hasValues) return [];
    const items = (value?.entries ?? []).map((item) => {
      const [name = '', given] = ['name', 'value'].map((part) => scalarText(text, field(item.value, part)?.value));
      return [`name: ${NAME.test(name) ? name : ''}`, `value: ${given === KEPT ? KEPT : NO_VALUE}`];
    });
    const insert = root.isFlow
      ? `secrets: [${items.map((fields) => `{ ${fields.join(', ')} }`).join(', ')}]`
      : `secrets:\n${items.map((fields) => `  - ${fields.join('\n    ')}\n`).join('')}`;
    return [{ from, to, insert }];
  });
}

function keyEdits(text: string, root: YamlNode): Edit[] {
  return (field(root, 'certificates')?.value?.entries ?? []).flatMap((item) => {
    const key = field(item.value, 'keyPem');
    if (!key?.value || (key.value.kind === 'scalar' && ['', KEPT].includes(scalarText(text, key.value)))) return [];
    return [{ from: key.keyTo, to: key.to, insert: `: ${NO_KEY}` }];
  });
}

/**
 * Returns null if something confidential may remain. `running` is the text from the node, which has nothing
 * confidential even if, for example, the settings of a plug-in have a field named `value`.
 */
export function withoutConfidential(text: string, running: string): string | null {
  const root = outline(text);
  const edits = root === null ? [] : [...secretEdits(text, root), ...keyEdits(text, root)];
  // The value of an alias is somewhere else in the text.
  if (edits.some(({ from, to }) => ALIAS.test(text.slice(from, to)))) return null;
  const result = edited(
    text,
    edits.toSorted((a, b) => a.from - b.from),
  );
  for (const { index } of result.matchAll(SUSPICIOUS))
    if (!running.includes(result.slice(index, lineEnd(result, index) + 1))) return null;
  return result;
}
