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
    versions: ['0.7.0'],
    page: 'docs/overload.md',
    step: './flotilla top',
    instead: { command: "curl -s -o /dev/null 'http://127.0.0.1:8081/slow?ms=200' && ./flotilla top --once" },
    because: 'A pool was limited although its flood delayed nobody else, which slowed down batch jobs.',
  },
  {
    versions: ['0.8.0'],
    page: 'docs/apps.md',
    step: './flotilla route web/offer',
    instead: { exitCode: 0 },
    because: 'The refusal of a route that takes nothing from the app broke the scripts of 0.7.0.',
  },
];
