/** Starts a rotation, or resumes the unfinished one if it can still be completed safely. */
import { createPrivateKey, randomBytes, randomUUID, X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { CREDENTIAL_KINDS, CREDENTIAL_NAMES, type CredentialKind, FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import type { RequestOrigin } from '../../api/exchange.ts';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { TlsFiles } from '../../ports.ts';
import { joinNodeErrors } from '../../rpc/node-errors.ts';
import { callHooks } from '../../state-machine/index.ts';
import { type NodeCredentials, ownToken } from './fingerprints.ts';
import { FORMATS } from './formats.ts';
import { allReports, currentHost, memberReplicas, type SurveyMembers } from './members.ts';
import type { OwnCredentials } from './own-credentials.ts';
import { isExternal, unfinishedRotation, unfinishedText } from './state/rotation.ts';
import { LATEST, type RotationItem, type RotationRow } from './state/tables.ts';

const RANDOM_BYTES = 32;

export interface RotationServices {
  readonly node: NodeServices;
  readonly own: OwnCredentials;
  readonly survey: SurveyMembers;
}

const flag = (description: string) => Type.Optional(Type.Boolean({ description }));
const pem = Type.String({ maxLength: 16_384 });
export const StartBody = closed({
  kind: Type.Enum([...CREDENTIAL_KINDS, 'all']),
  external: flag('The operator changes the files, and the cluster only confirms each step.'),
  restart: flag('Starts an unfinished rotation over, with other credentials.'),
  removeExpired: flag('Starts even if that keeps expired nodes out.'),
  // The client creates the token, so that no route has to reveal it to holders of the old one.
  token: Type.Optional(Type.String({ pattern: '^[0-9a-f]{64}$', description: 'The new admin token.' })),
  ca: Type.Optional(closed({ certPem: pem, keyPem: pem })),
});
export type StartRequest = Static<typeof StartBody>;

export async function startRotation(
  { node, own, survey }: RotationServices,
  request: StartRequest,
  by: RequestOrigin,
): Promise<RotationRow> {
  const host = await currentHost(node);
  const latest = host.state.rotations.get(LATEST);
  const unfinished = unfinishedRotation(host.state);
  const replicas = memberReplicas(host);
  const reports = allReports(await survey('inspect'));
  const kinds = kindsOf(request, reports);
  if (unfinished?.items.some(({ kind }) => !kinds.includes(kind)) === true)
    throw new FlotillaError('CONFLICT', unfinishedText(unfinished), {
      hint: 'Or end it with: flotilla rotate --abort',
    });
  const wasExternal = unfinished !== undefined && isExternal(unfinished);
  // A machine joins through an external store unchecked. Starting over would give it the credentials.
  const joined = wasExternal ? undefined : replicas.find((replica) => unfinished?.replicas.includes(replica) === false);
  if (joined !== undefined)
    throw new FlotillaError('CONFLICT', `${nameOf(joined)} was added or replaced during the rotation`, {
      hint: `Run flotilla members remove ${nameOf(joined)}, or, if it should get the new credentials, flotilla rotate --abort. Then repeat this command.`,
    });
  const isSame =
    unfinished?.items.length === kinds.length && request.restart !== true && (wasExternal || request.external !== true);
  if (isSame && staleReason(host, unfinished, reports) === null) return unfinished;

  if (request.removeExpired !== true) assertNoneExpired(host);
  const broken = reports.find(({ errors }) => errors.length > 0);
  if (broken !== undefined)
    throw new FlotillaError('CONFLICT', `${broken.id}: ${broken.errors.join('; ')}`, {
      hint: 'Nothing was changed. Correct this first.',
    });
  const external = request.external === true || wasExternal || !canWrite(kinds, reports);
  const created = new Map<string | null, readonly string[]>();
  const items = kinds.map((kind): RotationItem => {
    const old = oldFingerprints(kind, reports, latest);
    if (external) return { kind, next: null, old };
    const entries = createEntries(node, kind, request);
    const next = FORMATS[kind].idOf(entries[0]);
    if (old.includes(next ?? ''))
      throw new FlotillaError('CONFLICT', `that ${CREDENTIAL_NAMES[kind]} is not new`, { hint: 'Repeat the command.' });
    created.set(next, entries);
    return { kind, next, old };
  });
  const row = { id: randomUUID(), items, replicas };
  await host.propose({ type: 'rotation.start', ...row, replaces: latest?.id ?? '', ...by });
  own.created = created;
  await own.reload();
  return { ...row, phase: 'distribute' };
}

/** Only the operator knows whether an expired node is gone, or still serves behind a partition. */
function assertNoneExpired({ state }: ClusterHost): void {
  const ids = callHooks(state, 'lockedOutByRotation', state).flat();
  if (ids.length > 0)
    throw new FlotillaError(
      'CONFLICT',
      `these expired nodes could not rejoin after a rotation: ${joinNodeErrors(ids)}`,
      {
        hint: 'Nothing was changed. If they are cut off, wait until they have rejoined. If they are gone, add --remove-expired.',
      },
    );
}

/** Returns why a rotation must start over with other credentials, or null. `reports` is null if some are missing. */
export function staleReason(
  host: ClusterHost,
  rotation: RotationRow,
  reports: readonly NodeCredentials[] | null,
): string | null {
  const replicas = memberReplicas(host);
  const removed = rotation.replicas.map(nameOf).find((id) => !replicas.map(nameOf).includes(id));
  if (removed !== undefined) return `${removed} was removed during the rotation, and may know the new credentials`;
  if (isExternal(rotation)) return null;
  if (!isDeepStrictEqual(replicas, rotation.replicas)) return 'a member was added or replaced during the rotation';
  const lost = rotation.items.find(({ kind, next }) =>
    reports?.every(({ stored }) => stored !== null && !stored[kind].accepted.includes(next ?? '')),
  );
  return lost === undefined ? null : `no member has stored the new ${CREDENTIAL_NAMES[lost.kind]}`;
}

function kindsOf({ kind: wanted }: StartRequest, reports: readonly NodeCredentials[]): CredentialKind[] {
  const inUse = CREDENTIAL_KINDS.filter((kind) => reports.some(({ loaded }) => loaded[kind].accepted.length > 0));
  const kinds = inUse.filter((kind) => wanted === 'all' || kind === wanted);
  if (kinds.length > 0) return kinds;
  throw new FlotillaError(
    'CONFLICT',
    `the settings have no ${wanted === 'all' ? 'credentials' : CREDENTIAL_NAMES[wanted]}`,
    {
      hint:
        wanted === 'key' && inUse.includes('secret')
          ? 'The key is derived from the cluster secret. To replace both, run: flotilla rotate secret'
          : 'See "Secure a cluster" in docs/threat-model.md.',
    },
  );
}

/** Throws for nodes from `init` and `join`, whose files should be writable. */
function canWrite(kinds: readonly CredentialKind[], reports: readonly NodeCredentials[]): boolean {
  const [reason] = reports.flatMap(({ id, sources }) =>
    kinds.flatMap((kind) =>
      sources[kind].readOnly === null
        ? []
        : `${id} cannot replace its ${CREDENTIAL_NAMES[kind]}: ${sources[kind].readOnly}`,
    ),
  );
  if (reason === undefined || !reports.every(({ hasAuthority }) => hasAuthority)) return reason === undefined;
  throw new FlotillaError('CONFLICT', reason, {
    hint: 'Nothing was changed. See "Permissions" in docs/credentials.md, or add --external to change the files yourself.',
  });
}

/** Includes what an earlier attempt has left behind. The admin tokens of other people stay. */
function oldFingerprints(
  kind: CredentialKind,
  reports: readonly NodeCredentials[],
  latest: RotationRow | undefined,
): string[] {
  const sets = reports.flatMap(({ loaded, stored }) => [loaded[kind], (stored ?? loaded)[kind]]);
  const earlier = latest?.phase === 'done' ? undefined : latest?.items.find((item) => item.kind === kind);
  const found = sets.flatMap(({ accepted, used }) => (kind === 'token' ? used : accepted));
  return [...new Set([...found, ...(earlier?.old ?? []), earlier?.next ?? []].flat())];
}

function createEntries(
  { credentials }: NodeServices,
  kind: CredentialKind,
  { token, ca }: StartRequest,
): [string, ...string[]] {
  if (kind === 'key' || kind === 'secret') return [randomBytes(RANDOM_BYTES).toString('base64')];
  if (kind === 'token' && token !== undefined)
    return [`admin@${ownToken(credentials.current.tokens)?.label || 'cluster'}:${token}`];
  const entries = kind === 'ca' && ca !== undefined ? authorityEntries(ca) : null;
  if (entries !== null) return entries;
  throw new FlotillaError('BAD_REQUEST', `the request has no usable ${CREDENTIAL_NAMES[kind]}`, {
    hint: 'Use flotilla rotate, which creates one. A CA needs a P-256 key and must be valid now, so check the clocks.',
  });
}

function authorityEntries({ certPem, keyPem }: TlsFiles): [string, string] | null {
  try {
    const [certificate, key] = [new X509Certificate(certPem), createPrivateKey(keyPem)];
    const isCurrent =
      certificate.validFromDate.getTime() < Date.now() && Date.now() < certificate.validToDate.getTime();
    const isRoot = certificate.ca && certificate.verify(certificate.publicKey) && certificate.checkPrivateKey(key);
    if (!isCurrent || !isRoot || key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') return null;
    return [key.export({ type: 'pkcs8', format: 'pem' }).toString().trim(), certificate.toString().trim()];
  } catch {
    return null;
  }
}
