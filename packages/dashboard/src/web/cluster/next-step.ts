/** Finds the page that shows what the next command of a problem would. */
import type { Problem } from '@flotilla/shared/problems';
import type { ClusterState } from './state.ts';

type Link = readonly [page: string, parameters?: Readonly<Record<string, string | undefined>>];

const PAGES: Readonly<Record<string, string>> = {
  top: 'busiest',
  certs: 'certificates',
  providers: 'routes',
  apps: 'apps',
  sessions: 'sessions',
  blocks: 'limits',
  guards: 'config',
  expose: 'config',
  notify: 'config',
  steering: '',
  sites: '',
};

/** Returns the pool that a problem is about, if any. */
const poolOf = ({ code, subject }: Pick<Problem, 'code' | 'subject'>): string | undefined =>
  /^(pool|backend|discovery|deployment)-/.test(code) ? subject.split('/')[0] : undefined;

export function nextPage(
  problem: Pick<Problem, 'code' | 'subject' | 'next'>,
  { role, apps }: Pick<ClusterState, 'role' | 'apps'>,
): Link {
  const [, command = '', option, value] = problem.next.split(' ');
  // A viewer may not see the requests of clients.
  if ((command === 'failures' || command === 'top') && role === 'viewer' && apps === undefined)
    return ['backends', { pool: option === '--pool' ? value : poolOf(problem) }];
  if (command === 'failures') return ['failures', option === undefined ? {} : { [option.slice(2)]: value }];
  if (command === 'get') return [option === 'app' ? 'apps' : 'config'];
  const page = PAGES[command];
  if (page !== undefined) return [page];
  const pool = poolOf(problem);
  return pool === undefined ? ['nodes'] : ['backends', { pool }];
}
