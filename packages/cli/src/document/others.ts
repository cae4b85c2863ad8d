/**
 * What others have changed since a configuration was saved to a file, and the file with these changes. Whoever only saved a
 * configuration and writes it back wants the former state: there is nothing to merge then.
 */
import type { Config } from '@flotilla/shared';
import { compact, ConfigSchema, KEPT_KEY, validateConfig } from '@flotilla/shared/schema';
import { parseYaml } from '@flotilla/shared/yaml';
import type { ApiClient } from '../client/api-client.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { isSame, merge } from './merge.ts';
import { originOf } from './revision-line.ts';

export interface HistoryItem {
  readonly revision: number;
  readonly previousRevision: number;
  /** Log time in ms since 1970. */
  readonly at: number;
  readonly author: string;
  readonly summary: string;
}

export interface Others {
  /** The revision that the file came from. */
  readonly revision: number;
  /** Theirs, newest first. */
  readonly items: readonly HistoryItem[];
  /** The configuration of that revision, and the present one; null where the former is no longer stored. */
  readonly changed: { readonly before: Config; readonly after: Config } | null;
  /** The file with their changes. */
  readonly merged: string | null;
  /** Paths that the file changes, too, in another way. */
  readonly conflicts: readonly string[];
}

/** The revision from which the text was saved, if it is one of this cluster and is still stored. */
export async function findBase(client: ApiClient, text: string): Promise<number | null> {
  const origin = originOf(text);
  if (origin === null) return null;
  const { items } = await client.get<{ items: HistoryItem[] }>(`/v1/config/history?limit=${HISTORY_MAX_COUNT}`);
  return items.some(({ revision, at }) => revision === origin.revision && at === origin.at) ? origin.revision : null;
}

/** Null where applying the file undoes nothing that somebody else has done since it was saved. */
export async function findOthers(client: ApiClient, text: string): Promise<Others | null> {
  const origin = originOf(text);
  if (origin === null) return null;
  const { items: all } = await client.get<{ items: HistoryItem[] }>(`/v1/config/history?limit=${HISTORY_MAX_COUNT}`);
  if (all[0]?.revision === origin.revision) return null;
  const { revision } = origin;
  const items = all.filter((item) => item.revision > revision);
  const oldest = all.at(-1);
  const unknown = { revision, items, changed: null, merged: null, conflicts: [] };
  if (!all.some((item) => item.revision === revision && item.at === origin.at)) {
    const isForgotten = oldest !== undefined && oldest.previousRevision >= revision && oldest.at > origin.at;
    // Otherwise it is from another cluster, and replaces the configuration of this one.
    return isForgotten ? unknown : null;
  }
  const { config } = await client.get<{ config: unknown }>(`/v1/config/history/${revision}`);
  const [before, after, yours] = [config, await client.get<unknown>('/v1/config'), parsed(text)].map(normalised);
  // The API says what is wrong with the file.
  if (!yours) return null;
  if (!before || !after) return unknown;
  const { value, conflicts } = merge(before, after, yours);
  if (isSame(yours, before) || (conflicts.length === 0 && isSame(value, yours))) return null;
  return { revision, items, changed: { before, after }, merged: JSON.stringify(written(value)), conflicts };
}

function parsed(text: string): unknown {
  try {
    return parseYaml(text);
  } catch {
    // As above: the API names the line.
    return null;
  }
}

/** Stands for a private key that only the cluster knows. */
const KEPT_STAND_IN = '-----BEGIN KEPT PRIVATE KEY-----';

/** With all defaults; null where it is no configuration that this version knows. */
function normalised(document: unknown): Config | null {
  const { certificates } = (document ?? {}) as { readonly certificates?: unknown };
  const names = Array.isArray(certificates)
    ? certificates.map((one: { name?: unknown } | null) => String(one?.name))
    : [];
  const validated = validateConfig(document, new Map(names.map((name) => [name, KEPT_STAND_IN])));
  return document !== null && validated.ok ? validated.config : null;
}

/** Without what members of an older version do not know, unless it is used. */
function written(config: Config): object {
  const certificates = config.certificates.map((one) =>
    one.keyPem === KEPT_STAND_IN ? { ...one, keyPem: KEPT_KEY } : one,
  );
  return compact(ConfigSchema, { ...config, certificates });
}
