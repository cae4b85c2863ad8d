/** The color of each backend, which is the same on all pages. */
import { backendKey } from './health.ts';

/** Returns a CSS color that is legible in both themes, also on a canvas. */
export function backendColor(pool: string, backend: string): string {
  let hash = 0;
  for (const letter of backendKey(pool, backend)) hash = (Math.imul(hash, 31) + letter.charCodeAt(0)) >>> 0;
  return `oklch(62% 0.15 ${(hash * 137.5) % 360})`;
}

export const Swatch = ({ pool, backend }: { pool: string; backend: string }) => (
  <span class="swatch" aria-hidden="true" style={{ backgroundColor: backendColor(pool, backend) }} />
);
