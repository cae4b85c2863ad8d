/** The only steps of released manuals that have another result today, each with the wrong result or security fault that justifies it. */
import type { Step } from './page.ts';

export interface Difference {
  readonly versions: readonly string[];
  /** Without it, the difference occurs with both commands. */
  readonly with?: 'released' | 'current';
  readonly page: string;
  /** A part of the command. */
  readonly step: string;
  readonly instead: Partial<Pick<Step, 'command' | 'exitCode' | 'output'>>;
  readonly because: string;
}

const ONE_CLIENT =
  'One client that fails on one pattern of URLs may be a bot, which woke people for a site that worked.';

const LEARNED_LIMIT =
  'The default limit starved servers without workers, whose visitors a plain pool would have served.';

export const DIFFERENCES: readonly Difference[] = [
  {
    versions: ['0.7.0', '0.8.0'],
    page: 'docs/monitoring.md',
    step: './flotilla problems',
    instead: { exitCode: 1, output: 'WARNING: Requests to listener web (pool api) fail with server-error: …' },
    because: ONE_CLIENT,
  },
  {
    versions: ['0.7.0', '0.8.0'],
    page: 'docs/monitoring.md',
    step: './flotilla events',
    instead: { output: '… warning Requests to listener web (pool api) fail with server-error: …' },
    because: ONE_CLIENT,
  },
  {
    versions: ['0.7.0', '0.8.0'],
    page: 'docs/overload.md',
    step: './flotilla top',
    instead: { output: '… busiest client 127.0.0.2 …' },
    because: LEARNED_LIMIT,
  },
  {
    versions: ['0.7.0', '0.8.0'],
    page: 'docs/overload.md',
    step: 'curl -s --max-time 2',
    instead: { command: 'curl -fsS -o /dev/null http://127.0.0.1:8081/page1', output: null },
    because: LEARNED_LIMIT,
  },
  {
    versions: ['0.8.0'],
    page: 'docs/apps.md',
    step: './flotilla route web/offer',
    instead: { command: `./flotilla route web/offer '{ match: { host: shop.test }, respond: { status: 410 } }'` },
    because:
      'The refusal of a route for one path broke the scripts of 0.7.0. One that takes all requests is still refused.',
  },
];
