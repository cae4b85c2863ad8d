/** Sorts the results that the probes of apps have got from a new server. */
import { isProbeAccepted, type ProbeOutcome } from '@flotilla/shared';
import { mayBeLoading } from './pages.ts';

export interface FailedProbe {
  readonly text: string;
  /** The value of `--accept` that would excuse it. */
  readonly path: string;
  readonly mayBeLoading: boolean;
}

export interface ProbeVerdict {
  readonly failed: readonly FailedProbe[];
  readonly unproven: readonly string[];
  /** Whether all have passed, and the server itself has responded to at least one. A login may respond in its place. */
  readonly isProof: boolean;
}

export function judgeProbes(all: readonly ProbeOutcome[], server: string, accept: readonly string[]): ProbeVerdict {
  const outcomes = all.filter((outcome) => outcome.result === 'passed' || !isProbeAccepted(outcome, accept));
  const {
    passed = [],
    failed = [],
    skipped = [],
  } = Object.groupBy(outcomes, ({ result }) => (result === 'passed' || result === 'failed' ? result : 'skipped'));
  return {
    failed: failed.map(({ url, detail, status }) => ({
      text: `the probe GET ${url} fails on ${server}: ${detail}`,
      path: new URL(url).pathname,
      mayBeLoading: mayBeLoading(status),
    })),
    unproven: skipped.map(({ url, detail }) => `the probe GET ${url} was not sent: ${detail}`),
    isProof: passed.length === outcomes.length && passed.some(({ pool }) => pool !== null),
  };
}
