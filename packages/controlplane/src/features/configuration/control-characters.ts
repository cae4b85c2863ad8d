/**
 * Refuses text with control characters where a change comes in, by the API or as the first configuration: a line break in a redirect
 * or a host is a mistake, or worse.
 *
 * Only here. Nodes that apply a change must all decide alike, those of older versions too, so they take such text, and whoever writes
 * messages makes it harmless. What was stored before may stay, so that a document that has some can still be changed.
 */
import { FlotillaError } from '@flotilla/shared';
import type { ErrorDetail } from '@flotilla/shared';
import { readConfig } from '../../state-machine/index.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';

/** PEM has lines. */
const WITH_LINES = new Set(['certPem', 'keyPem']);
const FAULTS_MAX_COUNT = 100;

export function refuseControlCharacters(host: ClusterHost, draft: Draft): void {
  const found = new Map<string, string>();
  if (draft.type === 'config.replace') collect(draft.document, '', found);
  else if (draft.type === 'resource.put') collect(draft.value, '', found);
  else if (draft.type === 'resource.patch') collect(draft.patch, '', found);
  if (found.size === 0) return;
  const stored = new Map<string, string>();
  collect(readConfig(host.state), '', stored);
  const known = new Set(stored.values());
  const details = faultsOf([...found].filter(([, text]) => !known.has(text)));
  if (details.length > 0)
    throw new FlotillaError('INVALID_CONFIG', 'some values contain control characters', { details });
}

/** The same of a document that no cluster has yet. */
export function findControlCharacters(document: unknown): ErrorDetail[] {
  const found = new Map<string, string>();
  collect(document, '', found);
  return faultsOf([...found]);
}

function faultsOf(found: readonly (readonly [path: string, text: string])[]): ErrorDetail[] {
  return found
    .slice(0, FAULTS_MAX_COUNT)
    .map(([path, text]) => ({ path, message: `must not contain control characters, but contains ${nameOf(text)}` }));
}

/** Texts by their paths. The body's reader has bounded depth and size. */
function collect(value: unknown, path: string, found: Map<string, string>): void {
  if (typeof value === 'string') {
    if (firstControl(value) >= 0) found.set(path, value);
  } else if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) collect(item, `${path}[${at}]`, found);
  } else if (typeof value === 'object' && value !== null) {
    for (const [key, item] of Object.entries(value))
      if (!WITH_LINES.has(key)) collect(item, fieldPath(path, key), found);
  }
}

/** Names of fields are shown as in other messages. */
function fieldPath(path: string, key: string): string {
  if (!/^\w+$/.test(key)) return `${path}[${JSON.stringify(key)}]`;
  return path === '' ? key : `${path}.${key}`;
}

function nameOf(text: string): string {
  const code = text.charCodeAt(firstControl(text));
  if (code === 0x0a || code === 0x0d) return 'a line break';
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** Tabs are allowed in fields. */
function firstControl(text: string): number {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if ((code < 0x20 && code !== 0x09) || code === 0x7f) return at;
  }
  return -1;
}
