/** The only steps of the previous release's manual that have another result today, each with the wrong result or security fault that justifies it. */
import type { Step } from './page.ts';

export interface Difference {
  readonly page: string;
  /** A part of the command. */
  readonly step: string;
  readonly instead: Partial<Pick<Step, 'command' | 'exitCode' | 'output'>>;
  readonly because: string;
}

export const DIFFERENCES: readonly Difference[] = [
  {
    page: 'docs/autoscaling.md',
    step: 'flotilla audit | grep n4',
    instead: { output: '…n4: left…n4: drain within 20000 ms: leaving the cluster…is there: raft 127.0.0.1:7504…' },
    because: 'A stopping node cut open requests after 4 s, unless its installation had set a longer time.',
  },
  {
    page: 'docs/sticky-sessions.md',
    step: "grep -i '^set-cookie'",
    instead: { output: 'Set-Cookie: FLOTILLA=value; Path=/; Max-Age=3600; HttpOnly\nSet-Cookie: FLOTILLA_cart=…' },
    because: 'Browsers withheld the cookie from the POST of a single sign-on, and a second pool overwrote it.',
  },
];
