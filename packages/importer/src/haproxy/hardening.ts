/** Decides whether HAProxy passed request headers with underscores, from its version and its `http-hardening` profiles. */
import { ASSUMED_VERSION, isAtLeast } from './conditionals.ts';
import type { Hardening, Profile } from './model.ts';
import type { Section, Statement } from './parse.ts';
import type { Scope } from './scope.ts';
import { type Options, wordSet } from './values.ts';

/** This release added the profiles (HAProxy manual, 12.10). */
const HARDENING_VERSION = '3.5';
const DELETE_UNDERSCORES = 'delete-underscore-in-header-name';
/** The default for clients with public addresses. Apart from underscores, these controls concern malformed messages. */
const UNTRUSTED = wordSet(
  `${DELETE_UNDERSCORES} delete-underscore-in-trailer-name reject-lowercase-method reject-header-trailer-folding`,
  'reject-ctl-in-header-trailer reject-content-length-with-te reject-content-length-leading-zero',
  'reject-duplicate-content-length reject-forbidden-payload reject-out-of-range-status',
);
const BASIC_WEB = wordSet(
  ...UNTRUSTED,
  'delete-unregistered-header-fields delete-unregistered-trailer-fields delete-all-trailer-fields',
  'reject-advanced-methods reject-unexpected-request-payload reject-unexpected-request-upgrade',
);
const CONTROLS = [
  ...BASIC_WEB,
  ...wordSet('reject-duplicate-host-header reject-underscore-in-header-name reject-underscore-in-trailer-name'),
];

const OWN_RULES = 'Flotilla has its own rules for malformed messages. Only the removal of underscores is imported.';
const FOR_ALL_CLIENTS =
  'Headers with underscores are dropped for all clients, not only for those with public or private addresses. See `dropUnderscoreHeaders`.';
const ASSUMED_PASSING = `HAProxy ${ASSUMED_VERSION} is assumed, so headers with underscores pass. From ${HARDENING_VERSION} on, it drops them. Name your release with --haproxy-version.`;

function controlsNamed(keyword: string): string[] {
  const prefix = /^all(?:-(reject|delete))?$/.exec(keyword);
  return CONTROLS.filter((control) => (prefix === null ? control === keyword : control.startsWith(prefix[1] ?? '')));
}

function readProfile({ name, header, statements }: Section, earlier: ReadonlyMap<string, Profile>): Profile {
  const [, , from, source = name, ...others] = header.words;
  const base = earlier.get(source);
  const isKnown = from === undefined || (from === 'from' && base !== undefined && others.length === 0);
  let unknown = isKnown ? base?.unknown : header;
  const controls = new Set(base?.controls);
  for (const statement of statements) {
    const [keyword = '', ...values] = statement.words;
    const [named, value] = [controlsNamed(keyword), values.join(' ')];
    if (named.length === 0 || (value !== 'on' && value !== 'off')) unknown ??= statement;
    for (const control of named) controls[value === 'off' ? 'delete' : 'add'](control);
  }
  return { controls, statements: [...(base?.statements ?? []), header, ...statements], unknown };
}

/** `version` is the release that the user has declared. */
export function readHardening(sections: readonly Section[], version: string | undefined): Hardening {
  const profiles = new Map<string, Profile>([
    ['trusted', { controls: new Set(), statements: [] }],
    ['untrusted', { controls: UNTRUSTED, statements: [] }],
    ['basic-web', { controls: BASIC_WEB, statements: [] }],
  ]);
  for (const section of sections)
    if (section.kind === 'http-hardening') profiles.set(section.name, readProfile(section, profiles));
  const lines = sections.flatMap(({ header, statements }) => [header, ...statements]);
  const isUsed = lines.some(({ words }) => words.includes('http-hardening'));
  return { applies: isUsed || (version !== undefined && isAtLeast(version, HARDENING_VERSION)), profiles };
}

/** Closes the scope if a profile of the `bind` line rejects or removes more than Flotilla does. */
function profilesDrop(scope: Scope, bind: Statement, options: Options): boolean {
  const { applies, profiles } = scope.shared.hardening;
  if (!applies) return false;
  const selected = options.value('http-hardening') ?? 'auto';
  // Without a profile, HAProxy selects one by the address of the client.
  const deletions = (selected === 'auto' ? ['trusted', 'untrusted'] : [selected]).map((name) => {
    const { controls, statements, unknown } = profiles.get(name) ?? {
      controls: UNTRUSTED,
      statements: [],
      unknown: bind,
    };
    const lacking = [...controls.difference(UNTRUSTED)].join(', ');
    for (const statement of statements) scope.report.different(statement, OWN_RULES);
    if (unknown !== undefined) scope.close(unknown, `This part of the profile "${name}" is not known.`);
    else if (lacking !== '') scope.close(bind, `Flotilla lacks ${lacking} of the profile "${name}". Use a plug-in.`);
    else if (controls.size > 0) scope.report.different(bind, OWN_RULES);
    return controls.has(DELETE_UNDERSCORES);
  });
  if (new Set(deletions).size > 1) scope.report.different(bind, FOR_ALL_CLIENTS);
  return deletions.includes(true);
}

/** A listener has one setting, so it drops the headers if HAProxy did so for any of its clients or backends. */
export function dropsUnderscores(scope: Scope, bind: Statement, options: Options, backends: readonly Scope[]): boolean {
  const deletionOf = (proxy: Scope): Statement | null => {
    const option = proxy.use('option', 'http-restrict-req-hdr-names');
    return option?.words[2] === 'delete' ? option : null;
  };
  const [own, ofBackends] = [deletionOf(scope), backends.map(deletionOf)];
  const deletions = ofBackends.filter((option) => option !== null);
  const dropsAll = profilesDrop(scope, bind, options) || own !== null;
  for (const option of dropsAll || deletions.length === backends.length ? [] : deletions)
    scope.report.different(option, 'The headers are also dropped for the other backends of the listener.');
  if (dropsAll || deletions.length > 0) return true;
  const { context, hardening } = scope.shared;
  if (context.haproxyVersion === undefined && !hardening.applies) scope.report.different(bind, ASSUMED_PASSING);
  return false;
}
