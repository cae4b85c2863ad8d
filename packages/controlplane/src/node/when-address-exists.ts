/** A node may start before DHCP has configured its interface, or while the network manager reapplies its addresses. */
import { setTimeout as sleep } from 'node:timers/promises';

const RETRY_MS = 100;
const WAIT_MAX_MS = 10_000;
const ADVICE =
  'If the address of this machine has changed, edit apiListen and raftListen in the settings (/etc/flotilla/flotilla.yaml after init or join)';

/** Repeats `bind` for a while if this machine lacks the address. `onWait` is called once, with the first error. */
export async function whenAddressExists(
  bind: () => Promise<unknown>,
  onWait?: (reason: string) => void,
): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      await bind();
      return;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== 'EADDRNOTAVAIL') throw error;
      if (waitedMs >= WAIT_MAX_MS) throw Object.assign(new Error(`${message}. ${ADVICE}`, { cause: error }), { code });
      if (waitedMs === 0) onWait?.(message);
    }
    await sleep(RETRY_MS);
  }
}
