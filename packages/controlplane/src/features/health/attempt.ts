/** Shared by all probe protocols: reporting the result, and choosing the Host header. */
import { backendAuthority } from '@flotilla/shared';
import type { ProbeTarget } from './target.ts';

/** The code of a probe to which a server has reported that it has no room for another connection. */
export const SERVER_FULL = 'SERVER_FULL';
/** The code of a probe to which a server has reported another role than the required one. */
export const OTHER_ROLE = 'OTHER_ROLE';

/** The codes of a probe whose connection was accepted, and then closed or reset without a response. */
export const DROPPED_CODES: ReadonlySet<string | undefined> = new Set(['ECONNRESET', 'EPIPE']);

export interface Attempt {
  /** Ends the probe with a result; `ok` means healthy. Only the first call has an effect. */
  settle(ok: boolean, detail: string, code?: string): void;
  /** Ends the probe with a system error. */
  fail(error: unknown): void;
  /** If set, it provides the failure reason for a timeout. */
  describeTimeout: ((timeoutMs: number) => string) | null;
}

/** The value of the Host header or `:authority` in a probe request. */
export function hostField(target: ProbeTarget): string {
  if (target.health.host !== null) return target.health.host;
  return backendAuthority(target);
}
