/**
 * The kinds of failed health checks, and what each means for a backend that is down.
 *
 * | kind | cause | new connections | open connections with `closeWhenDown` |
 * |---|---|---|---|
 * | `dead` | a timeout, a refused connection or a wrong response | none | closed |
 * | `busy` | the server has no room for the check's connection or request | none | kept |
 * | `other-role` | the server has another role than the required one, or may have | none | closed |
 */
export const FAILURE_KINDS = ['dead', 'busy', 'other-role'] as const;

export type FailureKind = (typeof FAILURE_KINDS)[number];

/** The verdicts with which routing implements the table above. */
export type DownVerdict = 'down' | 'busy';

const ROUTED_AS: Readonly<Record<FailureKind, DownVerdict>> = { dead: 'down', busy: 'busy', 'other-role': 'down' };

/** Failures have no kind below the feature level of `failureKinds`. */
export function downVerdict(failure: FailureKind = 'dead'): DownVerdict {
  return ROUTED_AS[failure];
}
