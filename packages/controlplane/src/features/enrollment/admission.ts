/** Creates, checks and revokes join tokens, and collects the credentials that an admitted machine receives. */
import { createHash, randomBytes, X509Certificate } from 'node:crypto';
import { type ApiResponse, FlotillaError } from '@flotilla/shared';
import type { RequestOrigin } from '../../api/exchange.ts';
import { type ClusterHost, nameOf, replicasOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Authority } from '../../ports.ts';
import { readArchives } from '../credentials/index.ts';
import { latestRotation, unfinishedRotation, unfinishedText } from '../credentials/state/index.ts';

/** Too long to guess, so failed attempts need no rate limit. */
const SECRET_BYTES = 16;
const MINUTE_MS = 60_000;
const CLOCK_SKEW_MAX_MS = 10 * MINUTE_MS;

export interface EnrollmentRequest {
  readonly secret: string;
  readonly id: string;
  readonly nowMs: number;
}

const sha256 = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex');

export async function createJoinToken(
  node: NodeServices,
  ttlMs: number,
  by: RequestOrigin,
): Promise<ApiResponse<'POST /v1/join-tokens'>> {
  const { certPem } = authorityOf(node);
  const host = await currentHost(node);
  assertNoRotation(host);
  // Otherwise a node that joins with the new token could not revoke the initial one.
  await storeInitialToken(node, host);
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  const nowMs = Date.now();
  await host.propose({ type: 'join-token.create', hash: sha256(secret), expiresMs: nowMs + ttlMs, nowMs, ...by });
  return {
    secret,
    caFingerprint: sha256(new X509Certificate(certPem).raw),
    expiresAt: new Date(nowMs + ttlMs).toISOString(),
    api: node.status.apiOf(host.raft.replica),
  };
}

/** Returns the number of tokens that were still valid. */
export async function revokeJoinTokens(node: NodeServices, by: RequestOrigin): Promise<number> {
  const host = await currentHost(node);
  await storeInitialToken(node, host);
  const valid = [...host.state.joinTokens.entries()].filter(([, row]) => !row.revoked && row.expiresMs > Date.now());
  await host.propose({ type: 'join-token.revoke', ...by });
  return valid.length;
}

export async function admit(
  node: NodeServices,
  { secret, id, nowMs }: EnrollmentRequest,
  by: RequestOrigin,
): Promise<ApiResponse<'POST /v1/enrollments'>> {
  const { trustedPem, keyPem, adminToken } = authorityOf(node);
  const { tokens, clusterSecret, keys = [] } = node.credentials.current;
  const { clusterName, initialJoinToken } = node.settings;
  const host = await currentHost(node);
  const hash = sha256(secret);
  const isInitial = hash === initialJoinToken?.hash;
  if (isInitial) await storeInitialToken(node, host);
  assertValidToken(host, hash, isInitial);
  assertNoRotation(host);
  assertUnusedName(host, id);
  assertSimilarClock(nowMs);
  if (adminToken === null)
    throw new FlotillaError('CONFLICT', `${host.nodeId} has only hashes of admin tokens, but a new node needs one`, {
      hint: 'Add a line admin:TOKEN to the apiTokensFile of that node and send it SIGHUP, or join through another node.',
    });
  const archives = readArchives(node.credentials.current);
  await host.propose({ type: 'join-token.use', hash, id, ...by });
  const api = node.status.apiOf(host.raft.replica);
  return { clusterName, api, caPem: trustedPem, caKeyPem: keyPem, clusterSecret, keys, archives, adminToken, tokens };
}

function authorityOf({ credentials, links }: NodeServices): Authority {
  const { authority = null } = credentials.current;
  if (authority !== null && links.openLog === undefined) return authority;
  throw new FlotillaError('CONFLICT', 'this node cannot admit machines with join tokens', {
    hint: 'That needs the setting tlsCaKey, which flotilla init writes, and no external store. See "Add a node" in docs/nodes.md.',
  });
}

/** Returns the host once it has all committed tokens and members. */
async function currentHost({ gate }: NodeServices): Promise<ClusterHost> {
  const host = gate.host();
  await host.read('linearizable');
  return host;
}

/** `flotilla init` prints a token before the node runs, so the hash of that token arrives through the settings. */
async function storeInitialToken({ settings }: NodeServices, host: ClusterHost): Promise<void> {
  const { initialJoinToken: token = null } = settings;
  if (token === null || host.state.joinTokens.has(token.hash)) return;
  // The token is older than every rotation of this cluster, but a rotation can only revoke tokens that are stored.
  if (latestRotation(host.state) !== undefined) return;
  await host.proposeOwn({ type: 'join-token.create', hash: token.hash, expiresMs: token.expiresMs, nowMs: Date.now() });
}

function assertValidToken(host: ClusterHost, hash: string, isInitial: boolean): void {
  const refuse = (reason: string): FlotillaError =>
    new FlotillaError('UNAUTHENTICATED', `the join token ${reason}`, {
      hint: 'Create a new one on any member: flotilla join-token',
    });
  const row = host.state.joinTokens.get(hash);
  if (row === undefined) throw refuse(isInitial ? 'was revoked' : 'is not known to this cluster');
  if (row.revoked) throw refuse('was revoked');
  if (row.expiresMs <= Date.now()) throw refuse(`expired on ${new Date(row.expiresMs).toISOString()}`);
}

/** The old admin token is valid until a rotation ends, and must not lead to the new credentials. */
function assertNoRotation({ state }: ClusterHost): void {
  const rotation = unfinishedRotation(state);
  if (rotation !== undefined)
    throw new FlotillaError('CONFLICT', unfinishedText(rotation), { hint: 'Machines can join afterwards.' });
}

function assertUnusedName(host: ClusterHost, id: string): void {
  // A node that is joining enters the Raft configuration before the member table.
  if (!host.state.members.has(id) && !replicasOf(host.status().conf).map(nameOf).includes(id)) return;
  throw new FlotillaError('CONFLICT', `the cluster already has a node named ${id}`, {
    hint: `Choose another name with --node-id. If this machine replaces that node, first run on a member: flotilla members remove ${id}`,
  });
}

function assertSimilarClock(nowMs: number): void {
  const aheadMs = nowMs - Date.now();
  if (Math.abs(aheadMs) <= CLOCK_SKEW_MAX_MS) return;
  const difference = `${Math.round(Math.abs(aheadMs) / MINUTE_MS)} minutes ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  throw new FlotillaError('CONFLICT', `the clock of the new machine is ${difference} that of the member`, {
    hint: 'Certificates depend on the time. Synchronize the clocks, for example with: timedatectl set-ntp true',
  });
}
