/** Sets up a further node with the credentials that a member hands out for a join token. */
import type { X509Certificate } from 'node:crypto';
import {
  type ApiResponse,
  errorText,
  EXIT,
  formatHostPort,
  type HostPort,
  oneLine,
  parseHostPort,
} from '@flotilla/shared';
import { certificatesOf, type HttpResponse, readTextFile, sendRequest } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import { API_PORT, ApiError, parseResponse } from '../client/index.ts';
import { CONNECT_TIMEOUT_MS, RESPONSE_TIMEOUT_MS, RETRY_FOR_DEFAULT_MS, RETRY_PAUSE_MS } from '../limits.ts';
import { remark } from '../output/index.ts';
import { Deadline, NotYet, poll, waitFor } from '../wait.ts';
import { chooseAddress } from './identity.ts';
import { chooseInstallation, type Installation, readNodeSettings } from './installation.ts';
import { fetchPinnedCa, type JoinToken, parseJoinToken, sha256 } from './join-token.ts';
import { remarkOnBackups, toleranceText } from './messages.ts';
import type { JoinOptions } from './options.ts';
import { alreadySetUp, assertSameNode, ownSettings } from './own-settings.ts';
import { startNode } from './start.ts';
import { type Credentials, writeArchives, writeNode } from './write-node.ts';

type Enrollment = ApiResponse<'POST /v1/enrollments'>;

const ROUND_PAUSE_MS = 2_000;

/** A member has rejected the token, so no other member and no later attempt would accept it. */
class TokenError extends CliError {}

export async function join(member: string, options: JoinOptions): Promise<void> {
  const servers = member.split(',').map((text) => parseMember(text.trim()));
  const token = parseJoinToken(options.token === '-' ? readTextFile(0).text : options.token);
  const installation = chooseInstallation(options.dir);
  if (installation.isRestored)
    throw new CliError(
      EXIT.configuration,
      `${installation.dataDir} has a restored backup, from which this node would create a second cluster; nothing was changed.\n` +
        'Only the first node needs the backup. Move that directory away, and repeat this command.',
    );
  if (installation.hasData) checkExisting(installation, token, options);
  else await setUpThroughAny(installation, servers, token, options);
  const client = await startNode(installation, options.start);
  if (client === null) return remark('It joins when it starts. Two nodes tolerate no failure; three tolerate one.');
  const { items } = await client.get('GET /v1/members');
  return remark(`This node is a member. ${toleranceText(items)}`);
}

function parseMember(text: string): HostPort {
  const bare = text.replace(/^https:\/\//, '').replace(/\/$/, '');
  const address = [bare, `${bare}:${API_PORT}`, `[${bare}]:${API_PORT}`].map(parseHostPort).find(Boolean);
  if (address && URL.canParse(`https://${formatHostPort(address)}`) && !bare.includes('/')) return address;
  throw new CliError(EXIT.usage, `"${text}" is not HOST or HOST:PORT`);
}

/** A node that has already run is never changed. The token only identifies the cluster, so it may have expired. */
function checkExisting(installation: Installation, { caFingerprint }: JoinToken, options: JoinOptions): void {
  const node = readNodeSettings(installation.settingsFile);
  const trusted = certificatesOf(node.authority?.trustedPem ?? '');
  if (!trusted.some(({ raw }) => sha256(raw) === caFingerprint))
    throw alreadySetUp(installation, 'a node of another cluster');
  // A first node may have created another cluster with the same CA, which must not look like a successful join.
  if (node.join === null) throw alreadySetUp(installation, 'a node that created its own cluster');
  assertSameNode(installation, node, options);
  remark(`${node.nodeId} is already set up in ${installation.directory}`);
}

/** Tries the members in order. An address from a template may be dead, or belong to another machine by now. */
async function setUpThroughAny(
  installation: Installation,
  servers: readonly HostPort[],
  token: JoinToken,
  options: JoinOptions,
): Promise<void> {
  const deadline = new Deadline(options.wait ?? 0);
  const reported = new Map<HostPort, string>();
  const tryAll = async (): Promise<NotYet | null> => {
    for (const server of servers) {
      try {
        await setUp(installation, server, token, options);
        return null;
      } catch (error) {
        if (!(error instanceof CliError) || error instanceof TokenError) throw error;
        if (error.exitCode !== EXIT.unavailable && error.exitCode !== EXIT.failure) throw error;
        if (server === servers.at(-1) && deadline.hasPassed) throw error;
        if (reported.get(server) !== error.message) remark(error.message);
        reported.set(server, error.message);
      }
    }
    return new NotYet();
  };
  await waitFor(tryAll, { everyMs: ROUND_PAUSE_MS });
}

async function setUp(
  installation: Installation,
  server: HostPort,
  token: JoinToken,
  options: JoinOptions,
): Promise<void> {
  const { ca, localAddress } = await fetchPinnedCa(server, token);
  const host = chooseAddress(options.advertise ?? localAddress);
  const own = await ownSettings(host, options);
  const enrollment = await enroll(server, ca, { secret: token.secret, id: own.nodeId });
  const { clusterName, api } = enrollment;
  const values = { ...own, clusterName, join: api, initialJoinToken: null, witness: options.witness ?? null };
  writeArchives(installation, enrollment.archives);
  writeNode(installation, values, credentialsOf(enrollment));
  remark(`set up ${own.nodeId} at ${host} in ${installation.directory}`);
  remarkOnBackups(installation);
}

async function enroll(
  server: HostPort,
  ca: X509Certificate,
  body: { secret: string; id: string },
): Promise<Enrollment> {
  const { status, text } = await poll(() => post(server, ca, { ...body, nowMs: Date.now() }), {
    until: (response) => response.status < 503,
    everyMs: RETRY_PAUSE_MS,
    deadline: new Deadline(RETRY_FOR_DEFAULT_MS),
  });
  if (status === 200) return parseResponse<Enrollment>(text);
  // Not thrown as it is, because the CLI's general hint for 401 is about API tokens.
  const { message, hint } = new ApiError(status, text);
  const Failure = status === 401 ? TokenError : CliError;
  throw new Failure(status < 503 ? EXIT.failure : EXIT.unavailable, `${oneLine(message)}\n${oneLine(hint)}`);
}

function post(server: HostPort, ca: X509Certificate, body: object): Promise<HttpResponse> {
  return sendRequest(`https://${formatHostPort(server)}/v1/enrollments`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    // Any certificate from this CA belongs to a member, so the user may name it by any host name or address.
    // The explicit `rejectUnauthorized` overrides NODE_TLS_REJECT_UNAUTHORIZED.
    tls: { ca: ca.toString(), checkServerIdentity: () => undefined, rejectUnauthorized: true },
    agent: false,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    idleTimeoutMs: RESPONSE_TIMEOUT_MS,
  }).catch((error: NodeJS.ErrnoException) => {
    const isClock = error.code === 'CERT_NOT_YET_VALID' || error.code === 'CERT_HAS_EXPIRED';
    const advice = isClock
      ? `; check the clocks: this machine has ${new Date().toISOString()}. If they are right, run "flotilla doctor" on that member`
      : '';
    throw new CliError(EXIT.unavailable, `cannot join through ${formatHostPort(server)}: ${errorText(error)}${advice}`);
  });
}

function credentialsOf({ caPem, caKeyPem, clusterSecret, keys, adminToken, tokens }: Enrollment): Credentials {
  const lines = (items: readonly string[]): string => items.map((item) => `${item}\n`).join('');
  const tokenLines = tokens.map(({ role, label, hash }) => {
    const owner = label === '' ? role : `${role}@${label}`;
    return `${owner}:${hash === sha256(adminToken) ? adminToken : `sha256:${hash}`}`;
  });
  return {
    tlsCa: caPem,
    tlsCaKey: caKeyPem,
    clusterSecretFile: lines(clusterSecret === '' ? [] : [clusterSecret]),
    keyFile: lines(keys.map((key) => Buffer.from(key, 'hex').toString('base64'))),
    apiTokensFile: lines(tokenLines),
  };
}
