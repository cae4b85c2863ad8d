/** Retains secrets for removed listeners, whose filters still need them while their connections drain. */
import type { RemovedListener, RoutingTable } from './table.ts';

export function removedListeners(
  previous: RoutingTable | null,
  { listeners, secrets }: Pick<RoutingTable, 'listeners' | 'secrets'>,
): RoutingTable['removedListeners'] {
  const removed = new Map<string, RemovedListener>(previous?.removedListeners);
  if (previous === null) return removed;
  for (const [name, listener] of previous.listeners)
    if (!listeners.has(name)) removed.set(name, { listener: new WeakRef(listener), secrets: previous.secrets });
  const updated = new Map<object, RoutingTable['secrets']>();
  for (const [name, { listener, secrets: retained }] of removed) {
    if (listeners.has(name) || listener.deref() === undefined) removed.delete(name);
    else if (secrets !== previous.secrets)
      removed.set(name, { listener, secrets: updated.getOrInsertComputed(retained, () => latest(retained, secrets)) });
  }
  return removed;
}

/** A secret that is changed and then deleted must not fall back to a value with revoked credentials. */
function latest(retained: RoutingTable['secrets'], current: RoutingTable['secrets']): RoutingTable['secrets'] {
  const changed = Object.entries(current).filter(([name]) => Object.hasOwn(retained, name));
  return { ...retained, ...Object.fromEntries(changed) };
}
