/** Converts `userlist` sections into secrets for the `basic-auth` filter. */
import { hashSync } from 'bcryptjs';
import type { Draft } from '../../translation/draft.ts';
import { allOf, type Statement } from '../parse.ts';
import { Untranslatable } from './formula.ts';
import { optionOf } from './rule-list.ts';
import type { Scope } from './scope.ts';

const BCRYPT_COST = 10;
const BCRYPT_MAX_BYTES = 72;
const SUPPORTED_HASH = /^\$(2[aby]|5|6)\$/;
const USER_OPTIONS = ['password', 'insecure-password', 'groups'];

const secretNames = new WeakMap<Draft, Map<string, string>>();
/** Hashing is slow, and a user can be in several groups. */
const hashes = new WeakMap<Statement, string>();

function entryOf(statement: Statement, { context: { report } }: Scope): string[] {
  const [, user = '', ...options] = statement.words;
  if (options.some((word, at) => at % 2 === 0 && !USER_OPTIONS.includes(word))) {
    report.unsupported(
      statement,
      'This user cannot log in, because an option is not known. Remove it and import again.',
    );
    return [];
  }
  const plain = optionOf(options, 'insecure-password');
  const canHash = plain !== undefined && Buffer.byteLength(plain) < BCRYPT_MAX_BYTES;
  const hash = hashes.get(statement) ?? (canHash ? hashSync(plain, BCRYPT_COST) : optionOf(options, 'password'));
  if (hash === undefined || !SUPPORTED_HASH.test(hash)) {
    report.unsupported(statement, 'This user cannot log in. Add a line from `htpasswd -nB` to the secret.');
    return [];
  }
  hashes.set(statement, hash);
  report.translated(statement);
  return [`${user}:${hash}\n`];
}

function entriesOf([list, ...groups]: readonly string[], scope: Scope): string[] {
  const { report } = scope.context;
  const section = scope.proxies.sections.find(({ kind, name }) => kind === 'userlist' && name === list);
  if (section === undefined) throw new Untranslatable(`The userlist \`${list}\` is missing.`);
  const unknown = section.statements.find(({ words }) => words[0] !== 'user' && words[0] !== 'group');
  if (unknown !== undefined) throw new Untranslatable(`Line ${unknown.line} of the userlist \`${list}\` is not known.`);
  report.translated(section.header);
  const listed = ({ words }: Statement, option: string): string[] => optionOf(words.slice(2), option)?.split(',') ?? [];
  const selected = allOf(section, 'group').filter(({ words: [, name = ''] }) => groups.includes(name));
  for (const statement of selected) report.translated(statement);
  const members = new Set(selected.flatMap((statement) => listed(statement, 'users')));
  const isMember = (user: Statement): boolean =>
    members.has(user.words[1] ?? '') || listed(user, 'groups').some((group) => groups.includes(group));
  return allOf(section, 'user')
    .filter((user) => groups.length === 0 || isMember(user))
    .flatMap((user) => entryOf(user, scope));
}

/** Returns the name of a secret with the users of all selections. Each is a user list followed by groups. */
export function secretFor(selections: readonly (readonly string[])[], scope: Scope): string {
  const { draft } = scope.context;
  return secretNames.getOrInsert(draft, new Map()).getOrInsertComputed(JSON.stringify(selections), () => {
    const value = [...new Set(selections.flatMap((selection) => entriesOf(selection, scope)))].join('');
    const name = draft.names.secrets.take(selections.flat().join('-'));
    draft.secrets.push({ name, value: value || '# No users.\n' });
    return name;
  });
}
