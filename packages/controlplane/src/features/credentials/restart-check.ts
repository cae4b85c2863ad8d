/** Predicts whether each member would return after a restart, from what it has loaded and what is on its disk. */
import { isDeepStrictEqual } from 'node:util';
import { type ApiResponse, CREDENTIAL_KINDS, CREDENTIAL_NAMES } from '@flotilla/shared';
import type { Fingerprints, NodeCredentials } from './fingerprints.ts';
import type { Survey } from './members.ts';

type RestartCheckItem = ApiResponse<'GET /v1/restart-check'>['items'][number];

/** Whether two nodes with these credentials accept each other's connections. */
const CAN_CONNECT = {
  secret: ({ secret: a }: Fingerprints, { secret: b }: Fingerprints): boolean =>
    a.accepted.length + b.accepted.length === 0 || a.accepted.some((id) => b.accepted.includes(id)),
  ca: ({ ca: a }: Fingerprints, { ca: b }: Fingerprints): boolean =>
    a.accepted.length + b.accepted.length === 0 ||
    (a.used.some((id) => b.accepted.includes(id)) && b.used.some((id) => a.accepted.includes(id))),
};

export function checkRestart({ reports, failures }: Survey, neededKeyIds: readonly string[]): RestartCheckItem[] {
  return [
    ...failures.map(
      ({ id, message }): RestartCheckItem => ({
        node: id,
        status: 'warning',
        message: `its files were not checked: ${message}`,
        fix: 'Solve that, and check again.',
      }),
    ),
    ...reports.flatMap((report): RestartCheckItem[] => {
      const peers = reports.filter((other) => other !== report);
      const fatal = failuresOf(report, peers, neededKeyIds);
      const status = fatal.length > 0 ? 'failure' : 'warning';
      const found = fatal.length > 0 ? fatal : warningsOf(report, peers);
      if (found.length > 0) return found.map(([message, fix]) => ({ node: report.id, status, message, fix }));
      return [
        {
          node: report.id,
          status: 'ok',
          message: 'would survive a restart: its files match what it has loaded',
          fix: null,
        },
      ];
    }),
  ];
}

type Problem = readonly [message: string, fix: string];

function failuresOf(
  { errors, stored, sources }: NodeCredentials,
  peers: readonly NodeCredentials[],
  neededKeyIds: readonly string[],
): Problem[] {
  const found = errors.map(
    (error): Problem => [
      `would not return after a restart: ${error}`,
      error.startsWith('its data is incomplete')
        ? 'Run "flotilla backup" while it still runs. Then replace the node, or restore the backup if no other node is intact.'
        : "Do not restart it. Correct the setting or file; the service's user must be able to read it.",
    ],
  );
  if (stored === null) return found;
  const missing = neededKeyIds.filter((id) => !stored.keyIds.includes(id));
  const { location } = sources[stored.key.accepted.length === 0 && stored.keyIds.length > 0 ? 'secret' : 'key'];
  if (missing.length > 0)
    found.push([
      `could not decrypt private keys or secrets after a restart: ${location} lacks key ${missing.join(', ')}`,
      'Do not restart it. Put that key back, or give all nodes the same new key and run: flotilla certs reseal',
    ]);
  for (const kind of ['secret', 'ca'] as const) {
    const refusing = peers.filter(({ loaded }) => !CAN_CONNECT[kind](stored, loaded)).map(({ id }) => id);
    if (refusing.length > 0)
      found.push([
        `could not connect to ${refusing.join(', ')} after a restart, with the ${CREDENTIAL_NAMES[kind]} in ${sources[kind].location}`,
        `Do not restart it. Put the previous content back. To replace it safely, run: flotilla rotate ${kind}`,
      ]);
  }
  return found;
}

function warningsOf(
  { loaded, stored, sources, changed, hasAuthority, plainTokens }: NodeCredentials,
  peers: readonly NodeCredentials[],
): Problem[] {
  const found = CREDENTIAL_KINDS.filter((kind) => !isDeepStrictEqual(loaded[kind], stored?.[kind])).map(
    (kind): Problem => [
      `${sources[kind].location} differs from what it has loaded`,
      'If that is intended, load it with SIGHUP: systemctl reload flotilla',
    ],
  );
  if (changed.length > 0)
    found.push([
      `a restart would change ${changed.join(', ')}`,
      'If that is intended, restart it while you can watch. Tokens and certificates need only SIGHUP.',
    ]);
  const lacking = peers.filter((peer) => loaded.keyIds.slice(0, 1).some((id) => !peer.loaded.keyIds.includes(id)));
  if (lacking.length > 0)
    found.push([
      `its newest encryption key is missing on ${lacking.map(({ id }) => id).join(', ')}`,
      'Give all nodes the same key file, or run: flotilla rotate key',
    ]);
  if (hasAuthority && !plainTokens.some(({ owner }) => owner.startsWith('admin')))
    found.push(['has no admin token in plain text, which local commands and join need', 'Run: flotilla rotate token']);
  return found;
}
