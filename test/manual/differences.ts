/** The only steps of the previous release's manual that have another result today, each with the wrong result or security fault that justifies it. */
import type { Step } from './page.ts';

export interface Difference {
  readonly page: string;
  /** A part of the command. */
  readonly step: string;
  readonly instead: Partial<Pick<Step, 'command' | 'exitCode' | 'output'>>;
  readonly because: string;
}

export const DIFFERENCES: readonly Difference[] = [];
