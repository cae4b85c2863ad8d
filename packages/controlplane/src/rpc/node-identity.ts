/**
 * Authenticates API calls that one node makes to another on behalf of a client. Each node generates a key pair at
 * startup. The public key is in the replicated member list. The private key never leaves memory, so no disk or backup
 * grants access to the API. A signed call carries the client's identity and role as verified by the first node, because
 * the second node may not know the client's token during a rotation.
 */
import { createPublicKey, generateKeyPairSync, type KeyObject, sign, verify } from 'node:crypto';
import type { ClusterHost } from '../host/cluster-host.ts';
import { NODE_CALL_AGE_MAX_MS } from '../limits.ts';
import type { ApiRole } from '../ports.ts';

/** The header that carries the signature. */
export const CALL_FIELD = 'x-flotilla-call';

/** The client's identity, as authenticated by the node that received its request. */
export interface Principal {
  readonly role: ApiRole;
  /** The client's name in the audit trail. */
  readonly actor: string;
}

export interface SignedRequest {
  readonly method: string;
  /** The path, including the query string. */
  readonly path: string;
}

interface Claim extends Principal {
  readonly from: string;
  readonly to: string;
  /** The time of signing in log time, which is the same on all nodes. */
  readonly atMs: number;
}

const ROLES: readonly unknown[] = ['viewer', 'operator', 'admin'] satisfies ApiRole[];
const CURVE = { kty: 'OKP', crv: 'Ed25519' } as const;

export class NodeIdentity {
  /** The key that is announced to peers: 32 bytes in base64url. */
  readonly publicKey: string;
  /** Also signs keep-alives. */
  readonly privateKey: KeyObject;
  readonly #host: () => ClusterHost | null;
  /** Cache of the peers' parsed public keys, by their base64url form. */
  #keys = new Map<string, KeyObject>();

  constructor(host: () => ClusterHost | null) {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    this.publicKey = publicKey.export({ format: 'jwk' }).x ?? '';
    this.privateKey = privateKey;
    this.#host = host;
  }

  /** Returns the value of `CALL_FIELD` for a request to the node `to`, or null if this node is not a member yet. */
  sign(to: string, request: SignedRequest, { role, actor }: Principal): string | null {
    const host = this.#host();
    if (host === null) return null;
    const claim: Claim = { from: host.nodeId, to, atMs: host.state.meta.logTimeMs, role, actor };
    const text = Buffer.from(JSON.stringify(claim)).toString('base64url');
    return `${text}.${sign(null, signedBytes(host, request, text), this.privateKey).toString('base64url')}`;
  }

  /** Returns the client's identity if a member has signed the request for this node, otherwise null. */
  verify(field: string, request: SignedRequest): Principal | null {
    const claim = this.verifiedClaim(field, request);
    return claim && { role: claim.role, actor: claim.actor };
  }

  /** Like `verify`, but also names the member that has signed. */
  verifiedClaim(field: string, request: SignedRequest): Claim | null {
    const host = this.#host();
    const [text = '', signature = ''] = field.split('.');
    const claim = parseClaim(text);
    if (host === null || claim === null || claim.to !== host.nodeId) return null;
    const key = this.#keyOf(host.state.members.get(claim.from)?.callKey);
    if (key === null || Math.abs(host.state.meta.logTimeMs - claim.atMs) > NODE_CALL_AGE_MAX_MS) return null;
    const isValid = verify(null, signedBytes(host, request, text), key, Buffer.from(signature, 'base64url'));
    return isValid ? claim : null;
  }

  #keyOf(text: string | undefined): KeyObject | null {
    if (text === undefined) return null;
    const known = this.#keys.get(text);
    if (known !== undefined) return known;
    try {
      const key = createPublicKey({ key: { ...CURVE, x: text }, format: 'jwk' });
      const current = new Set([...(this.#host()?.state.members.entries() ?? [])].map(([, row]) => row.callKey));
      this.#keys = new Map([...this.#keys].filter(([value]) => current.has(value)).concat([[text, key]]));
      return key;
    } catch {
      // The state machine accepts any string as a key, so it may be invalid.
      return null;
    }
  }
}

function signedBytes({ raft }: ClusterHost, { method, path }: SignedRequest, claim: string): Buffer {
  return Buffer.from(`flotilla call v1\n${raft.clusterId}\n${method} ${path}\n${claim}`);
}

function parseClaim(text: string): Claim | null {
  try {
    const claim = JSON.parse(Buffer.from(text, 'base64url').toString('utf8')) as Partial<Record<keyof Claim, unknown>>;
    const { from, to, atMs, role, actor } = claim;
    const isComplete = [from, to, actor].every((value) => typeof value === 'string') && typeof atMs === 'number';
    return isComplete && ROLES.includes(role) ? (claim as Claim) : null;
  } catch {
    // The header is untrusted input and may be malformed.
    return null;
  }
}
