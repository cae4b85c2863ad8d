/** Checks the new value of a secret that `basic-auth` filters use as their list of users. */
import { type ErrorDetail, FlotillaError, isObject, parseHtpasswd } from '@flotilla/shared';
import { filtersOf, KEPT_KEY } from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import type { Keyring } from '../../secrets/keyring.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { secretReader } from './planned-mistakes.ts';

const FORMAT = 'each user needs one line with a password hash, as "htpasswd -nB USER" prints it';

const isPasswordFile = ({ listeners }: ReadonlyState, name: string): boolean =>
  Iterator.from(listeners.entries()).some(([, listener]) =>
    filtersOf(listener).some((filter) => filter.type === 'basic-auth' && filter.users === name),
  );

/** Throws if nobody could log in because of malformed lines. Otherwise returns a warning of the first such line. */
export function checkPasswordFile(state: ReadonlyState, draft: Draft, keyring: Keyring): ErrorDetail[] {
  if ((draft.type !== 'resource.put' && draft.type !== 'resource.patch') || draft.kind !== 'secret') return [];
  const body = draft.type === 'resource.put' ? draft.value : draft.patch;
  const value = isObject(body) ? body['value'] : undefined;
  if (typeof value !== 'string' || value === KEPT_KEY || !isPasswordFile(state, draft.name)) return [];
  const { hashes, ignoredLines } = parseHtpasswd(secretReader(keyring)({ name: draft.name, value }) ?? '');
  if (ignoredLines.length === 0) return [];
  if (hashes.size > 0) return [{ path: 'value', message: `basic-auth ignores line ${ignoredLines[0]}; ${FORMAT}` }];
  throw new FlotillaError('INVALID_CONFIG', `secret ${draft.name} is a password file, and would have no valid line`, {
    details: [{ path: 'value', message: FORMAT }],
    hint: 'Nothing was changed. To admit nobody, store a line that begins with #.',
  });
}
