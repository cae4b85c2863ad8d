/** Which errors the hooks retry, and for how long. */
import { EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { Deadline, waitFor } from '../wait.ts';

const POLL_MS = 500;
/** Shorter than the five minutes that Helm waits by default, because its own timeout gives no reason. */
const STEP_MAX_MS = 240_000;

/** An error that waiting does not resolve. */
export class Refusal extends CliError {
  constructor(message: string) {
    super(EXIT.failure, message);
  }
}

/** Repeats `attempt` until it does not throw. A {@link Refusal} ends the attempts at once. */
export function eventually<T>(what: string, attempt: () => Promise<T>, withinMs = STEP_MAX_MS): Promise<T> {
  return waitFor(attempt, {
    everyMs: POLL_MS,
    deadline: new Deadline(withinMs),
    retries: (error) => !(error instanceof Refusal),
    onTimeout({ reason }) {
      throw new CliError(EXIT.failure, `timed out waiting for ${what}: ${reason}`);
    },
  });
}
