/** Decides what the value of an option or argument can be. */
import type { Argument, Command, Option } from 'commander';
import { KIND_OF, LIST_NAMES, type ListName } from '@flotilla/shared';

/** `backends` are written as POOL/ID, and `backend-ids` without their pool. */
export type NameKind = ListName | 'apps' | 'members' | 'backends' | 'backend-ids';

export type Values =
  | { readonly paths: 'files' | 'directories' }
  | { readonly choices: readonly string[] }
  | { readonly names: readonly NameKind[]; readonly isList?: boolean };

export const NO_VALUES: Values = { choices: [] };

const KINDS = [...LIST_NAMES, 'backends', 'apps'];

/** The keys are long options, placeholders in angle brackets, or placeholders after the name of a command. */
const VALUES: Readonly<Record<string, Values>> = {
  '<file>': { paths: 'files' },
  '<files>': { paths: 'files' },
  '<dir>': { paths: 'directories' },
  '<app>': { names: ['apps'] },
  '<node>': { names: ['members'] },
  '<pool>': { names: ['pools'] },
  '<pool/backend>': { names: ['backends'] },
  '--app': { names: ['apps'] },
  '--backend': { names: ['backend-ids'] },
  '--certificate': { names: ['certificates'] },
  '--listener': { names: ['listeners'] },
  '--log-level': { choices: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] },
  '--nodes': { names: ['members'], isList: true },
  '--pool': { names: ['pools'] },
  'certs <name>': { names: ['certificates'] },
  'delete <kind>': { choices: KINDS },
  'deploy <command>': { paths: 'files' },
  'deploy <pool>': { names: ['pools'] },
  'drain <target>': { names: ['members', 'backends'] },
  'get <kind>': { choices: ['config', ...KINDS] },
  'lock <command>': { paths: 'files' },
  'maintenance <target>': { names: ['backends'] },
  'secrets <name>': { names: ['secrets'] },
  'undrain <target>': { names: ['members', 'backends'] },
};

export function optionValues({ argChoices, long = '', flags }: Option): Values {
  if (argChoices !== undefined) return { choices: argChoices };
  const placeholder = /[<[](.*?)\.*[>\]]/.exec(flags)?.[1];
  return VALUES[long] ?? VALUES[`<${placeholder}>`] ?? NO_VALUES;
}

/** `operands` are the arguments before this one. A subcommand uses the entries of its parent. */
export function argumentValues(command: Command, argument: Argument, operands: readonly string[]): Values {
  if (argument.argChoices !== undefined) return { choices: argument.argChoices };
  const name = command.parent?.parent ? command.parent.name() : command.name();
  if ((name === 'get' || name === 'delete') && operands.length === 1) return namesOfKind(operands[0]);
  return VALUES[`${name} <${argument.name()}>`] ?? VALUES[`<${argument.name()}>`] ?? NO_VALUES;
}

function namesOfKind(kind: string | undefined): Values {
  if (kind === 'app' || kind === 'apps') return { names: ['apps'] };
  if (kind === 'backends') return { names: ['backends'] };
  return { names: LIST_NAMES.filter((list) => list === kind || KIND_OF[list] === kind) };
}
