/** The color of each backend and node. It is the same on all pages, and the browser remembers it. */
import { browserStorage } from '../ui/storage.ts';
import { backendKey } from './health.ts';
import { ColorAssignment, PALETTE } from './palette.ts';
import type { ClusterState } from './state.ts';

function storedAssignment(storageKey: string): ColorAssignment {
  let isSavePending = false;
  const save = () => {
    isSavePending = false;
    browserStorage.set(storageKey, assignment.serialize());
  };
  // One render can assign thousands of colors, which are saved together.
  const assignment = new ColorAssignment(() => {
    if (!isSavePending) queueMicrotask(save);
    isSavePending = true;
  });
  assignment.restore(browserStorage.get(storageKey));
  // Another tab has assigned colors.
  window.addEventListener('storage', ({ key, newValue }) => {
    if (key === storageKey) assignment.restore(newValue);
  });
  return assignment;
}

const ASSIGNMENTS = {
  backends: storedAssignment('flotilla-backend-colors'),
  nodes: storedAssignment('flotilla-node-colors'),
};

/** Updates which backends and nodes exist, so that new ones can take over the colors of removed ones. */
export function trackColors({ members, health }: ClusterState): void {
  ASSIGNMENTS.backends.setExisting(health.map(({ pool, backend }) => backendKey(pool, backend)));
  ASSIGNMENTS.nodes.setExisting(members.map(({ id }) => id));
}

/** Returns the CSS color of a node or a `pool/backend`. If it has none yet, it avoids those of the keys `beside` it. */
export function colorOf(kind: keyof typeof ASSIGNMENTS, key: string, beside?: readonly string[]): string {
  return `light-dark(${PALETTE[ASSIGNMENTS[kind].slotOf(key, beside)]?.join(', ')})`;
}

/** Returns a CSS color that follows the theme. A canvas needs its computed value. */
export const backendColor = (pool: string, backend: string): string => colorOf('backends', backendKey(pool, backend));

export const Swatch = ({ pool, backend }: { pool: string; backend: string }) => (
  <span class="swatch" aria-hidden="true" style={{ backgroundColor: backendColor(pool, backend) }} />
);
