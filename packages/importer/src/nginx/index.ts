/** Translates nginx configurations: main files, files with only `server` blocks, and the output of `nginx -T`. */
import type { Translator } from '../translation/context.ts';
import type { Report } from '../translation/report.ts';
import { classifyRest, mayRestrict } from './catalog.ts';
import { reportDefaults } from './differences.ts';
import { translateHttp } from './http.ts';
import { load } from './load.ts';
import type { Statement } from './parse.ts';
import { Scope } from './scope.ts';
import { openSection } from './site.ts';
import { translateStream } from './stream.ts';

type Kind = 'http' | 'stream';

const isSection = ({ name, children }: Statement): boolean =>
  children !== null && /^(?:http|stream|events)$/.test(name);

/** Only in a `stream` block can `proxy_pass` be directly in a server. */
const isStreamServer = ({ name, children }: Statement): boolean =>
  name === 'server' && (children ?? []).some((child) => child.name === 'proxy_pass');

/** These are the directives of `http` that the translation reads and that a server cannot contain. */
const isHttpOnly = ({ name }: Statement): boolean => /^(?:upstream|map|geo|limit_\w+_zone)$/.test(name);

/** Puts locations into a server if the files have none, as in a snippet that is meant to be pasted into one. */
function withServer(trees: Statement[][], report: Report): Statement[][] {
  const statements = trees.flat();
  const location = statements.find(({ name }) => name === 'location');
  if (location === undefined || statements.some((entry) => isSection(entry) || entry.name === 'server')) return trees;
  const children = statements.filter((statement) => !isHttpOnly(statement));
  const server = { ...location, name: 'server', args: [], text: '(server)', children };
  report.different(server, 'The files have no server block, so one is assumed. Add the TLS and access rules of yours.');
  return [[...statements.filter(isHttpOnly), server]];
}

export const translateNginx: Translator = (sources, context) => {
  const { report } = context;
  const trees = withServer(load(sources, context), report);
  const contents: Record<Kind, Statement[][]> = { http: [], stream: [] };
  for (const statements of trees) {
    const sections = statements.filter(isSection);
    // A file without sections is part of one, like the files that a main file includes.
    if (sections.length === 0) contents[statements.some(isStreamServer) ? 'stream' : 'http'].push(statements);
    // The main context is not translated, but an unknown directive there could apply to every server.
    const unknown = statements
      .filter((statement) => !isSection(statement) && statement.name !== 'include')
      .filter(mayRestrict);
    for (const section of sections) {
      if (section.name !== 'http' && section.name !== 'stream') continue;
      report.translated(section);
      contents[section.name].push(section.children ?? [], unknown);
    }
    for (const stray of statements.filter(
      ({ name }) => name === 'location' || (name === 'server' && sections.length > 0),
    ))
      report.omitted(stray, 'This block is not allowed here. Import the file that includes this one.');
  }
  for (const name of ['http', 'stream'] as const) {
    const children = contents[name].flat();
    const [first] = children;
    if (first === undefined) continue;
    reportDefaults(name, first, report);
    const section = openSection(new Scope({ ...first, name, args: [], children }, null, report), context);
    (name === 'http' ? translateHttp : translateStream)(section);
  }
  classifyRest(trees.flat(), report);
};
