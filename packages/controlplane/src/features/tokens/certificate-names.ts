/** A listener picks a certificate by its names, so one with a foreign name would be shown to the visitors of that site. */
import type { TokenScope } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/runtime';
import { matchesAny } from './state/patterns.ts';

/** Returns a message for each name outside the scope. A bundle without a key is never presented. */
export function foreignNames(
  { hosts }: TokenScope,
  { certPem, keyPem }: { certPem?: unknown; keyPem?: unknown },
): string[] {
  const names = keyPem && typeof certPem === 'string' ? (certificateFacts(certPem)?.dnsNames ?? []) : [];
  return names.flatMap((name) =>
    matchesAny(hosts, name) ? [] : `has the name ${name}; the token lacks --host ${name}`,
  );
}
