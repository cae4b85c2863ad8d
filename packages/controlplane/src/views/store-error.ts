/** What people are told where the log is in a database outside, and that cannot be used. */
import type { RaftStatus } from '@flotilla/raft';

export function storeErrorText(store: RaftStatus['store']): string | null {
  const fault = store?.fault ?? null;
  return store === undefined || fault === null ? null : `${store.name} cannot be used: ${fault}`;
}
