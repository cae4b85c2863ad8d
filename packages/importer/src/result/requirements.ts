/** Finds what a result still needs before it serves like the original: edits, and settings of the nodes. */
import { dirname, normalize } from 'node:path';
import type { Draft, Route } from '../translation/draft.ts';
import type { Directive, DirectiveReport } from '../translation/report.ts';
import { documentOf } from './render.ts';

const SOCKET_PREFIX = 'unix:';
/** These directories are shared by many programs, or usually contain keys. */
const SYSTEM_DIRECTORY =
  /^\/(?:(?:etc|home)(?:\/[^/]+)?|root|run|tmp|opt|proc|sys|dev(?:\/shm)?|usr(?:\/local)?|var(?:\/(?:run|tmp|lib|log|cache|spool))?)?$/;
/** A listener without addresses does not show which wildcard the original had. */
const IPV6_WILDCARD = /^(?:listen|bind)\s(?:.*[\s,@])?(?:\[::\]|:::\d|ipv6@\*?:\d)/;

function* objectsIn(value: unknown): Generator<Readonly<Record<string, unknown>>> {
  if (typeof value !== 'object' || value === null) return;
  yield value as Record<string, unknown>;
  for (const inner of Object.values(value)) yield* objectsIn(inner);
}

/** Describes the items that serve no clients: those marked `CLOSED`, and pools that are in use but have no backend. */
export function closedItems(draft: Draft): string[] {
  const marked = [...objectsIn(documentOf(draft))].flatMap(
    (item) => draft.comments.get(item)?.filter((comment) => comment.startsWith('CLOSED')) ?? [],
  );
  const used = new Set([...objectsIn(draft.listeners)].map((item) => item['pool']));
  const empty = draft.pools.filter(
    ({ name, backends = [], discover }) => used.has(name) && backends.length === 0 && !discover,
  );
  return [...new Set(marked), ...empty.map(({ name }) => `The pool ${name} has no backends.`)];
}

/** Describes what the result lacks: everything, some servers, or all rules of a listener. */
export function missingItems(
  draft: Draft,
  findings: readonly DirectiveReport[],
  omissions: Iterable<Directive>,
): string[] {
  const lacksRules = findings.some(({ outcome }) => outcome === 'unsupported');
  // HAProxy responds with 503 if no rule selects a backend.
  const idle = draft.listeners.filter(
    ({ routes = [] }) => lacksRules && routes.every(({ respond }) => respond?.status === 503),
  );
  return [
    ...(draft.listeners.length + draft.addresses.length === 0 ? ['The result has no listener and no address.'] : []),
    ...new Set([...omissions].map(({ file, line, text }) => `Not imported: ${file}:${line}: ${text}`)),
    ...idle.map(({ name }) => `The listener ${name} serves nothing.`),
  ];
}

const routesOf = ({ listeners }: Draft): Route[] => listeners.flatMap(({ routes = [] }) => routes);
const rootsOf = (routes: readonly Route[]): string[] => outermost(routes.flatMap(({ files }) => files?.root ?? []));

function socketDirsOf({ pools }: Draft): string[] {
  const addresses = pools.flatMap(({ backends = [] }) => backends).map(({ address }) => address);
  const sockets = addresses.filter((address) => address.startsWith(SOCKET_PREFIX));
  return outermost(sockets.map((address) => dirname(address.slice(SOCKET_PREFIX.length))));
}

/** Describes the node settings that allow a directory of the system, or a whole directory for the sake of single files. */
export function directoryWarnings(draft: Draft): string[] {
  const routes = routesOf(draft);
  const published = rootsOf(routes.filter(({ rewrite }) => rewrite?.path?.includes('%{') ?? true));
  const warning = (setting: string, path: string, risk: string): string =>
    `With ${path} in ${setting}, anyone who may change the configuration can ${risk} below it. ` +
    'Move yours to a directory of its own, and list that instead.';
  return [
    ...rootsOf(routes)
      .filter((path) => SYSTEM_DIRECTORY.test(path) || !published.includes(path))
      .map((path) => warning('fileRoots', path, 'publish every file')),
    ...socketDirsOf(draft)
      .filter((path) => SYSTEM_DIRECTORY.test(path))
      .map((path) => warning('socketDirs', path, 'reach every socket')),
  ];
}

/** Returns lines for the `flotilla.yaml` of each node. */
export function nodeSettingLines(draft: Draft, findings: readonly DirectiveReport[]): string[] {
  const hasIpv6 = findings.some(
    ({ directive, outcome }) => ['translated', 'different'].includes(outcome) && IPV6_WILDCARD.test(directive.text),
  );
  const isLogged = draft.listeners.some(({ accessLog }) => accessLog?.format === 'combined');
  return [
    ...directoriesLine('fileRoots', rootsOf(routesOf(draft))),
    ...directoriesLine('socketDirs', socketDirsOf(draft)),
    ...(isLogged ? ['accessLog: /var/log/flotilla/access.log'] : []),
    ...(hasIpv6 ? ['bindAddress: "::"'] : []),
  ];
}

function outermost(paths: readonly string[]): string[] {
  const all = [...new Set(paths.map((path) => normalize(path).replace(/(?<=.)\/$/, '')))].sort();
  return all.filter((path) => !all.some((other) => path.startsWith(`${other}/`)));
}

function directoriesLine(setting: string, paths: readonly string[]): string[] {
  return paths.length === 0 ? [] : [`${setting}: [${paths.map((path) => JSON.stringify(path)).join(', ')}]`];
}
