/** Formats the message that is shown if the external store is unusable. */
import type { RaftStatus } from '@flotilla/raft';

export function storeErrorText(store: RaftStatus['store']): string | null {
  const fault = store?.fault ?? null;
  return store === undefined || fault === null ? null : `${store.name} cannot be used: ${fault}`;
}
