/**
 * Requests that somebody follows, and those that failed, as the API shows them: types only.
 */

export interface TraceTerms {
  readonly id: string;
  readonly client: string | null;
  readonly path: string | null;
  readonly requestId: string | null;
  readonly seconds: number;
}

export interface TraceView extends Omit<TraceTerms, 'seconds'> {
  readonly active: boolean;
  readonly until: string;
  /** Requests so far, and those that were too many to be kept. */
  readonly count: number;
  readonly skipped: number;
}

/** A line of the access log, with the node that wrote it and its number there. */
export interface TraceLine {
  readonly node: string;
  readonly number: number;
  readonly time: string;
  readonly access: object;
}

export type FailureLine = Omit<TraceLine, 'number'>;

export interface FailureFilter {
  readonly requestId?: string;
  readonly client?: string;
  readonly host?: string;
  readonly path?: string;
  readonly pool?: string;
  readonly backend?: string;
  readonly status?: number;
}
