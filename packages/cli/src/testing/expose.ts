/** Runs the edit of `expose` on a configuration. No node is involved, so no CA is contacted. */
import { deepStrictEqual } from 'node:assert';
import type { Document } from '@flotilla/shared/apps';
import { validateConfig } from '@flotilla/shared/schema';
import { collectTargets } from '../expose/arguments.ts';
import type { Site } from '../expose/place-site.ts';
import { exposeSite, type SiteEdit } from '../expose/site.ts';

export const NOW_MS = Date.UTC(2027, 0, 1);

/** Validates a document and adds its defaults, as the cluster does. */
export function stored(document: object): Document {
  const result = validateConfig(document);
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  return result.config;
}

/** Also checks that repeating the edit changes nothing, and that it does not modify its input. */
export function expose(document: Document, host: string, to = '10.0.0.21:3000', options: Partial<Site> = {}): SiteEdit {
  const site = { host, to: collectTargets(to), httpPort: 80, httpsPort: 443, ...options };
  const before = structuredClone(document);
  const edit = exposeSite(document, site, NOW_MS);
  deepStrictEqual(document, before);
  const complete = edit.document.certificates.some(({ acme }) => acme) ? null : stored(edit.document);
  const repeated = exposeSite(complete ?? edit.document, site, NOW_MS).document;
  deepStrictEqual(complete === null ? repeated : stored(repeated), complete ?? edit.document);
  return { ...edit, document: complete ?? edit.document };
}
