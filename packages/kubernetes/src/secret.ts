/** The Secret, and the CA bundle that a Secret or a ConfigMap holds. */
import { certificatesOf } from '@flotilla/shared/runtime';
import type { KubernetesObject } from './translator.ts';

export interface Secret extends KubernetesObject {
  readonly type?: string;
  /** The values are in Base64. */
  readonly data?: Readonly<Record<string, string>> | null;
}

/** Parsing is too slow to repeat for all objects after each change. */
const bundles = new WeakMap<Secret, string>();

/** Returns only the certificates in `ca.crt`, so that a misplaced private key is not stored in plain text. */
export function caBundleOf(holder: Secret | undefined, kind: 'Secret' | 'ConfigMap'): string {
  if (holder === undefined) return '';
  return bundles.getOrInsertComputed(holder, ({ data }) => {
    const text = Buffer.from(data?.['ca.crt'] ?? '', kind === 'Secret' ? 'base64' : 'utf8').toString();
    return certificatesOf(text).join('');
  });
}
