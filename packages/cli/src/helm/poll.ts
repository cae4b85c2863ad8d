/** Waiting and retrying for the hooks. */
import { setTimeout as sleep } from 'node:timers/promises';
import { EXIT, errorText } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';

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
export async function eventually<T>(what: string, attempt: () => Promise<T>, withinMs = STEP_MAX_MS): Promise<T> {
  const deadlineMs = performance.now() + withinMs;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (error instanceof Refusal) throw error;
      if (performance.now() > deadlineMs)
        throw new CliError(EXIT.failure, `timed out waiting for ${what}: ${errorText(error)}`);
    }
    await sleep(POLL_MS);
  }
}
