/**
 * By what the nodes know one another when one calls another's API on behalf of a caller. Each node draws a pair of keys when it
 * starts. The public one is in the replicated list of members; the private one never leaves its memory, so nothing on a disk or
 * in a backup opens the API. A call says who asked the first node, and with which role: that node has checked the caller's token,
 * which the second one may not know yet, or no more.
 */
import { createPublicKey, generateKeyPairSync, type KeyObject, sign, verify } from 'node:crypto';
import type { ClusterHost } from '../host/cluster-host.ts';
import { nodeCallAgeMaxMs } from '../limits.ts';
import type { ApiRole } from '../ports.ts';

/** Versions before it ignore the field, and ask for the caller's token. */
export const CALL_FIELD = 'x-flotilla-call';

/** Who asked, as the node found that was asked first. */
export interface Asker {
  readonly role: ApiRole;
  /** As in the audit trail. */
  readonly actor: string;
}

export interface SignedRequest {
  readonly method: string;
  /** With its query. */
  readonly path: string;
}

interface Claim extends Asker {
  readonly from: string;
  readonly to: string;
  /** Log time, which goes on alike on all nodes. */
  readonly atMs: number;
}

const ROLES: readonly unknown[] = ['viewer', 'operator', 'admin'] satisfies ApiRole[];
const CURVE = { kty: 'OKP', crv: 'Ed25519' } as const;

export class NodeIdentity {
  /** What the other nodes are told: 32 bytes as base64url. */
  readonly publicKey: string;
  /** Also signs keep-alives. */
  readonly privateKey: KeyObject;
  readonly #host: () => ClusterHost | null;
  /** Of the other nodes, by their text. */
  #keys = new Map<string, KeyObject>();

  constructor(host: () => ClusterHost | null) {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    this.publicKey = publicKey.export({ format: 'jwk' }).x ?? '';
    this.privateKey = privateKey;
    this.#host = host;
  }

  /** The value of `CALL_FIELD` for a request to that node; null where this node is no member yet. */
  sign(to: string, request: SignedRequest, { role, actor }: Asker): string | null {
    const host = this.#host();
    if (host === null) return null;
    const claim: Claim = { from: host.nodeId, to, atMs: host.state.meta.logTimeMs, role, actor };
    const text = Buffer.from(JSON.stringify(claim)).toString('base64url');
    return `${text}.${sign(null, signed(host, request, text), this.privateKey).toString('base64url')}`;
  }

  /** Who asked, where a member of this cluster says so to this node; null where that cannot be told. */
  verify(field: string, request: SignedRequest): Asker | null {
    const host = this.#host();
    const [text = '', signature = ''] = field.split('.');
    const claim = claimIn(text);
    if (host === null || claim === null || claim.to !== host.nodeId) return null;
    const key = this.#keyOf(host.state.members.get(claim.from)?.callKey);
    if (key === null || Math.abs(host.state.meta.logTimeMs - claim.atMs) > nodeCallAgeMaxMs) return null;
    const isValid = verify(null, signed(host, request, text), key, Buffer.from(signature, 'base64url'));
    return isValid ? { role: claim.role, actor: claim.actor } : null;
  }

  #keyOf(text: string | undefined): KeyObject | null {
    if (text === undefined) return null;
    const known = this.#keys.get(text);
    if (known !== undefined) return known;
    try {
      const key = createPublicKey({ key: { ...CURVE, x: text }, format: 'jwk' });
      const current = new Set([...(this.#host()?.state.members.entries() ?? [])].map(([, row]) => row.callKey));
      this.#keys = new Map([...this.#keys].filter(([one]) => current.has(one)).concat([[text, key]]));
      return key;
    } catch {
      // The log takes any text for a key.
      return null;
    }
  }
}

function signed({ raft }: ClusterHost, { method, path }: SignedRequest, claim: string): Buffer {
  return Buffer.from(`flotilla call v1\n${raft.clusterId}\n${method} ${path}\n${claim}`);
}

function claimIn(text: string): Claim | null {
  try {
    const claim = JSON.parse(Buffer.from(text, 'base64url').toString('utf8')) as Partial<Record<keyof Claim, unknown>>;
    const { from, to, atMs, role, actor } = claim;
    const isWhole = [from, to, actor].every((one) => typeof one === 'string') && typeof atMs === 'number';
    return isWhole && ROLES.includes(role) ? (claim as Claim) : null;
  } catch {
    // Anybody may send anything.
    return null;
  }
}
