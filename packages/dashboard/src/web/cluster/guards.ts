/** Loads the guards of changes. Only a new revision can start one, so they are polled only while one is active. */
import type { Guard } from '@flotilla/shared/api';
import { batch, signal } from '@preact/signals';
import { LOCAL, request } from '../api/client.ts';
import { isActive } from './guard-text.ts';

/** Active and recent guards, newest first. */
export const guards = signal<readonly Guard[]>([]);
/** The guards that have been active since the page was loaded, without those that the user has dismissed. */
export const shownRevisions = signal<ReadonlySet<number>>(new Set());

let loadedRevision: number | null = null;
let isBusy = false;

/** Called with each status of the node, so a failed attempt is repeated. */
export async function updateGuards(revision: number): Promise<void> {
  if (isBusy || (revision === loadedRevision && !guards.peek().some(isActive))) return;
  isBusy = true;
  try {
    const { items } = await request('GET /v1/guards', { query: LOCAL });
    const known = new Set(guards.peek().map((guard) => guard.revision));
    // A guard can begin and end between two requests.
    const isNew = (guard: Guard) => guard.revision > (loadedRevision ?? Infinity) && !known.has(guard.revision);
    const shown = items.filter((guard) => isActive(guard) || isNew(guard) || shownRevisions.peek().has(guard.revision));
    batch(() => {
      guards.value = items;
      shownRevisions.value = new Set(shown.map((guard) => guard.revision));
    });
    loadedRevision = revision;
  } catch {
    // The banner of the cluster reports the failures of the node.
  } finally {
    isBusy = false;
  }
}

export function dismissGuard(revision: number): void {
  shownRevisions.value = new Set([...shownRevisions.peek()].filter((other) => other !== revision));
}
