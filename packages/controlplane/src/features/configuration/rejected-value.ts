/** The result of the checks in `content-checks.ts`. */
import type { ErrorDetail } from '@flotilla/shared';

export interface RejectedValue extends ErrorDetail {
  /** The offending value, to recognize one that is already stored. It may be confidential. */
  readonly text: string;
}
