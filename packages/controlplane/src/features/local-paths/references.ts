/** Finds the roots of files and the Unix sockets that the stored configuration or a proposed change names. */
import { resolve } from 'node:path';
import { isObject, isSocketAddress } from '@flotilla/shared';
import type { Draft } from '../../host/cluster-host.ts';
import { contentOf } from '../../secrets/seal-draft.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { readRollback } from '../configuration/state/index.ts';

export interface LocalPath {
  /** The node setting that must allow the path. */
  readonly setting: 'fileRoots' | 'socketDirs';
  /** Absolute and normalized. */
  readonly path: string;
  /** The field of its first use. */
  readonly field: string;
}

type Found = Map<string, LocalPath>;

export const SETTING_NAMES = {
  fileRoots: 'fileRoots (FLOTILLA_FILE_ROOTS)',
  socketDirs: 'socketDirs (FLOTILLA_SOCKET_DIRS)',
};

/** `inService` leaves out the sockets of backends that are out of service. */
export function configuredPaths(state: ReadonlyState, { inService = false } = {}): Found {
  const found: Found = new Map();
  for (const [, listener] of state.listeners.entries()) collect(listener, '', found);
  for (const [, { config }] of state.backends.entries())
    if (!inService || config.state === 'enabled') collect(config, '', found);
  return found;
}

export function addedPaths(state: ReadonlyState, draft: Draft): LocalPath[] {
  const added: Found = new Map();
  collect(draft.type === 'config.rollback' ? readRollback(state, draft) : contentOf(draft), '', added);
  if (added.size > 0) for (const key of configuredPaths(state).keys()) added.delete(key);
  return [...added.values()];
}

/** Accepts an unvalidated document, listener, pool or backend. */
function collect(value: unknown, prefix: string, found: Found): void {
  if (!isObject(value)) return;
  const add = (setting: LocalPath['setting'], given: string, field: string): void => {
    const path = resolve(given);
    found.getOrInsert(`${setting} ${path}`, { setting, path, field: prefix + field });
  };
  const { files, address } = value;
  const root = isObject(files) ? files['root'] : null;
  if (typeof root === 'string' && root.startsWith('/')) add('fileRoots', root, 'files.root');
  if (typeof address === 'string' && isSocketAddress(address))
    add('socketDirs', address.slice(address.indexOf('/')), 'address');
  for (const list of ['listeners', 'routes', 'pools', 'backends']) {
    const items = value[list];
    if (Array.isArray(items))
      for (const [at, item] of items.entries()) collect(item, `${prefix}${list}[${at}].`, found);
  }
}
