/** Keeps a whole document from replacing the secrets and certificates that were stored for apps. */
import type { Config, ErrorDetail } from '@flotilla/shared';
import { KEPT_KEY } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { refuseConflicts } from '../planning/batch.ts';
import { ownerRowOf } from './owner-of.ts';

/** The document must be well-formed. It may list such an item as it is, because its own routes can use it too. */
export function refuseReplacedItems(state: ReadonlyState, document: unknown): void {
  const { secrets = [], certificates = [] } = document as Partial<Config>;
  const ofApp = (key: string, path: string): ErrorDetail[] => {
    const { app } = ownerRowOf(state, key);
    return app === null || state.appClaims.has(key) ? [] : [{ path, message: `belongs to app ${app}` }];
  };
  const details = [
    ...secrets.flatMap(({ name, value }, at) =>
      value === KEPT_KEY || value === state.secrets.get(name)?.value ? [] : ofApp(`secret/${name}`, `secrets[${at}]`),
    ),
    ...certificates.flatMap(({ name, certPem }, at) =>
      certPem === state.certificates.get(name)?.certPem ? [] : ofApp(`certificate/${name}`, `certificates[${at}]`),
    ),
  ];
  refuseConflicts(
    details,
    'the document would replace a secret or certificate of an app',
    'Take it out of the document. To change its value, use flotilla secrets set, or certs put.',
  );
}
