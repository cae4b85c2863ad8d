/** Translates `access_log`. nginx has it for each block, and Flotilla for each listener. */
import type { Listener } from '../translation/draft.ts';
import type { Report } from '../translation/report.ts';
import { type Statement, subtree } from './parse.ts';
import type { Scope } from './scope.ts';

const isOff = ({ args: [path] }: Statement): boolean => path === 'off' || path === '/dev/null';

const logsIn = (block: Statement): Statement[] => subtree(block).filter(({ name }) => name === 'access_log');

/** A listener logs all its requests if one of its blocks logs any. */
export function accessLogOf(servers: readonly Scope[], report: Report): Pick<Listener, 'accessLog'> {
  const statements = new Set(servers.flatMap((server) => [...server.all('access_log'), ...logsIn(server.statement)]));
  const isLogged = [...statements].some((statement) => !isOff(statement));
  const isStream = servers[0]?.parent?.statement.name === 'stream';
  for (const statement of statements) {
    const [path, format = 'combined', ...options] = statement.args;
    report.translated(statement);
    if (!isLogged) continue;
    if (isOff(statement) || options.some((option) => option.startsWith('if=')))
      report.different(statement, 'A listener logs all of its requests or none, so these are logged too.');
    if (isOff(statement)) continue;
    if (path !== '/dev/stdout')
      report.different(statement, 'Each node has one access log. Name its file in FLOTILLA_ACCESS_LOG.');
    if (isStream || format !== 'combined')
      report.different(statement, `The log has the ${isStream ? 'json' : 'combined'} format instead of this one.`);
  }
  return isLogged ? { accessLog: { sampleRatio: 1, ...(!isStream && { format: 'combined' }) } } : {};
}
