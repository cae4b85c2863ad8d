/** Translates HAProxy configuration files into listeners and pools. */
import type { ImportContext, Translator } from '../translation/context.ts';
import { assumedHttp, backendNames } from './assumed-mode.ts';
import { reportDefaults } from './defaults.ts';
import { readHardening } from './hardening.ts';
import { OMISSIBLE, STATS } from './keywords.ts';
import { type Frontends, translateFrontend } from './listeners.ts';
import type { Proxies, Proxy } from './model.ts';
import { allOf, lastOf, type Parsed, parse, type Section, type Statement } from './parse.ts';
import { Pools } from './pools.ts';
import type { Shared } from './scope.ts';
import { accountForRest, isKnownGlobal } from './sections.ts';

/** The port for servers without one, in pools that no listener uses. */
const PLACEHOLDER_PORT = 80;
const ASSUMED_HTTP =
  '`mode http` is assumed, because the files use HTTP features and have no `defaults` section. Import yours with them.';
const OTHER_DESTINATION =
  /^(?:bind .* |option )?transparent(?: |$)|^(?:http|tcp)-request (?:\w+ )?set-dst|^bind .* accept-proxy/;

/**
 * Removes the damaged statements that can be left out safely. The others stay, and close the proxies that have them.
 */
function dropDamaged({ sections, damaged }: Parsed, { report }: ImportContext): void {
  const unused = new Set(sections.filter(isStatisticsPage).flatMap(({ statements }) => statements));
  const isDropped = (statement: Statement): boolean =>
    damaged.has(statement) && !unused.has(statement) && OMISSIBLE.test(statement.words.join(' '));
  for (const [statement, advice] of damaged) {
    const outcome = /^(?:bind|server)/.test(statement.words[0] ?? '') ? 'omitted' : 'unsupported';
    if (isDropped(statement)) report[outcome](statement, `It was left out. ${advice}`);
  }
  for (const list of sections.flatMap(({ statements, inherited }) => [statements, inherited])) {
    for (const statement of list.filter(isDropped)) list.splice(list.indexOf(statement), 1);
  }
}

function isEnabled(section: Section): boolean {
  return allOf(section).findLast(({ words }) => /^(dis|en)abled$/.test(words[0] ?? ''))?.words[0] !== 'disabled';
}

function isStatisticsPage(section: Section): boolean {
  if (!/^(frontend|listen)$/.test(section.kind) || lastOf(section, 'monitor-uri') !== null) return false;
  const lines = allOf(section).map(({ words }) => words.join(' '));
  const serves = /^(server|server-template|dispatch|use_backend|default_backend|(http-request )?(redirect|return)) /;
  return lines.some((line) => /^stats |prometheus-exporter/.test(line)) && !lines.some((line) => serves.test(line));
}

function readProxies(
  sections: readonly Section[],
  { report }: ImportContext,
): { frontends: Proxy[]; backends: Map<string, Proxy> } {
  const proxies: Proxy[] = [];
  const assumed = assumedHttp(sections);
  for (const section of sections.filter(({ kind }) => /^(frontend|backend|listen)$/.test(kind))) {
    const isStatistics = isStatisticsPage(section);
    if (isStatistics || !isEnabled(section)) {
      const reason = isStatistics ? STATS : 'The section is disabled.';
      for (const statement of [section.header, ...section.statements]) report.notNeeded(statement, reason);
      if (isEnabled(section)) report.different(section.header, `Nothing listens on its port. ${STATS}`);
    } else {
      if (assumed.has(section)) report.different(section.header, ASSUMED_HTTP);
      proxies.push({
        section,
        name: section.name,
        mode: assumed.has(section) || lastOf(section, 'mode')?.words[1] === 'http' ? 'http' : 'tcp',
      });
    }
  }
  const backends = new Map(
    proxies.filter(({ section }) => section.kind !== 'frontend').map((proxy) => [proxy.name, proxy]),
  );
  const frontends = proxies
    .filter(({ section }) => section.kind !== 'backend')
    .map((proxy): Proxy => {
      // HAProxy switches a TCP frontend to HTTP for an HTTP backend.
      const modes = backendNames(proxy.section).map((name) => backends.get(name)?.mode);
      const upgrades = proxy.section.kind === 'frontend' && modes.length > 0 && modes.every((mode) => mode === 'http');
      return upgrades ? { ...proxy, mode: 'http' } : proxy;
    });
  return { frontends, backends };
}

function sharedOf({ sections, damaged, strays }: Parsed, backends: Shared['backends'], context: ImportContext): Shared {
  const statements = sections.filter(({ kind }) => kind === 'global').flatMap((section) => section.statements);
  const header = { file: '', line: 0, text: 'global', words: ['global'] };
  const named = new Map(sections.map((section) => [`${section.kind} ${section.name}`, section]));
  const global = { kind: 'global', name: '', header, statements, inherited: [] };
  const isTransparent = sections.some((it) =>
    it.statements.some(({ words }) => OTHER_DESTINATION.test(words.join(' '))),
  );
  const unknown = [...strays, ...statements.filter((statement) => !isKnownGlobal(statement))];
  const hardening = readHardening(sections, context.haproxyVersion);
  return {
    context,
    global,
    backends,
    damaged,
    unknown,
    hardening,
    isTransparent,
    section: (kind, name) => named.get(`${kind} ${name}`),
  };
}

export const translateHaproxy: Translator = (sources, context) => {
  const parsed = parse(sources, context);
  dropDamaged(parsed, context);
  const { sections } = parsed;
  const { frontends, backends } = readProxies(sections, context);
  const shared = sharedOf(parsed, backends, context);
  const pools = new Pools(shared);
  const proxiesAt = (port: number): Proxies => ({
    frontends,
    backends,
    sections,
    poolOf: (backend) => pools.poolOf(backend, port),
    poolOfServer: (backend, server) => pools.poolOf(backend, port, server),
  });
  const state: Frontends = { shared, pools, proxiesAt, taken: new Map() };
  const { report, draft } = context;
  for (const frontend of frontends) {
    const listeners = translateFrontend(state, frontend);
    const statements = allOf(frontend.section).map(({ words }) => words);
    draft.origins.frontends.set(frontend.name, { listeners, statements });
    // The pool of a rule that has no translation is still needed for the route that replaces the rule.
    for (const name of [
      ...backendNames(frontend.section),
      ...(frontend.section.kind === 'listen' ? [frontend.name] : []),
    ]) {
      if (!pools.backends.has(name)) pools.poolOf(name, listeners[0]?.port ?? PLACEHOLDER_PORT);
    }
  }
  const used = new Set(frontends.map(({ section }) => section));
  for (const [name, backend] of pools.backends) {
    used.add(backend.scope.proxy.section);
    draft.origins.backends.set(name, [...backend.pools.values()]);
  }
  for (const mode of [...used].flatMap((section) => lastOf(section, 'mode') ?? [])) {
    if (/^(http|tcp)$/.test(mode.words[1] ?? '')) report.translated(mode);
    else report.unsupported(mode, 'The proxy was imported as `mode tcp`. Flotilla has no other modes besides HTTP.');
  }
  if (frontends[0] !== undefined) reportDefaults(frontends[0].section.header, context);
  accountForRest(sections, used, report);
};
