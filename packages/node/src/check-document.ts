/**
 * Validates a configuration document without a running node. The control plane, which has the rules, is loaded lazily.
 */
import type { AppFiles, DocumentCheck } from '@flotilla/controlplane';

export type { DocumentCheck } from '@flotilla/controlplane';

/** See `checkDocument` of the control plane. */
export const checkDocument = async (source: string | object, mayHaveApps = false): Promise<DocumentCheck> =>
  (await import('@flotilla/controlplane')).checkDocument(source, mayHaveApps);

/** See `checkAppsOffline` of the control plane. */
export const checkAppsOffline = async (files: AppFiles): Promise<DocumentCheck> =>
  (await import('@flotilla/controlplane')).checkAppsOffline(files);
