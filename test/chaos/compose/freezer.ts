/** Pauses containers on a busy machine. */
import { setTimeout as sleep } from 'node:timers/promises';

const ATTEMPTS_MAX_COUNT = 10;
const RETRY_DELAY_MS = 100;

/**
 * Calls `pause` until the container is frozen. With cgroup v1, runc thaws the container again and reports an error if a
 * process does not freeze in time, and leaves the next attempt to its caller (opencontainers/runc#4388).
 */
export async function freeze(pause: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await pause();
      return;
    } catch (error) {
      if (attempt === ATTEMPTS_MAX_COUNT || !String(error).includes('unable to freeze')) throw error;
    }
    await sleep(RETRY_DELAY_MS);
  }
}
