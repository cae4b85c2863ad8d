/** The facts that a deployment records about a backend and about its own end. */

/** What a later run has to know about an unfinished backend. */
export interface Note {
  /** An operator had drained the backend, so it returns to that state. */
  readonly wasDraining: boolean;
  /** The signal for which its release was rejected, or ''. */
  readonly failed: string;
}

export interface Entry {
  /** Null unless a deployment holds the backend. A hold is void once the backend has been enabled again. */
  readonly note: Note | null;
  /** True also for a void hold. */
  readonly hasHold: boolean;
  /** The backend was in service when it was held, and its command has not run. */
  readonly isUntouched: boolean;
  /**
   * How the previous release served the backend's pages, in the format of `encodeGrades`. Null unless
   * the backend may still run the release of a deployment that has not succeeded.
   */
  readonly pages: string | null;
}

export interface Outcome {
  readonly status: 'deployed' | 'rejected' | 'unfinished';
  readonly reason: string;
  /** What the previous release has served, so that a return to it can be recognized. */
  readonly servedPaths?: string;
}
