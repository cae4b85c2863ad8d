/** A minimal ACME server for the behavior that Pebble lacks. It verifies no signatures and validates no challenges. */
import 'reflect-metadata';
import { KeyObject, randomUUID, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import {
  AuthorityKeyIdentifierExtension,
  Pkcs10CertificateRequest,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
export const LIFETIME_MS = 90 * 86_400_000;

export interface StubRequest {
  /** The first segment of the path. */
  readonly step: string;
  readonly path: string;
  /** The x coordinate of the public key in the header, or ''. */
  readonly key: string;
  readonly payload: Readonly<Record<string, unknown>>;
}

export interface StubReply {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

export function problem(status: number, code: string, headers = {}): StubReply {
  return { status, headers, body: { type: `urn:ietf:params:acme:error:${code}`, detail: 'refused' } };
}

const decode = (part: unknown) => JSON.parse(Buffer.from((part ?? '') as string, 'base64url').toString() || '{}');

interface StubOrder {
  status: string;
  readonly identifier: unknown;
  certPem: string;
}

export class StubCa {
  readonly requests: StubRequest[] = [];
  readonly orders: StubOrder[] = [];
  /** Replaces the regular reply if it returns one. */
  intercept: (request: StubRequest) => StubReply | undefined | Promise<StubReply | undefined> = () => undefined;
  /** If null, the directory does not offer renewal information. */
  window: { readonly start: Date; readonly end: Date } | null = null;
  /** See `StubRequest.key`. */
  readonly accountKeys = new Set<string>();
  nowMs = Date.now();
  certPem = '';
  url = '';
  readonly #server = createServer();
  readonly #keys: webcrypto.CryptoKeyPair;

  constructor(keys: webcrypto.CryptoKeyPair) {
    this.#keys = keys;
  }

  static async start(): Promise<StubCa> {
    const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
    const ca = new StubCa(keys);
    const extensions = [new SubjectAlternativeNameExtension([{ type: 'ip', value: '127.0.0.1' }])];
    const options = { name: 'CN=Stub', keys, signingAlgorithm: ALGORITHM, extensions };
    ca.certPem = (await X509CertificateGenerator.createSelfSigned(options)).toString('pem');
    const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
    ca.#server.setSecureContext({ cert: ca.certPem, key });
    ca.#server.on('request', (request, response) => {
      const send = ({ status = 200, headers, body = '' }: StubReply): void => {
        response.writeHead(status, { 'replay-nonce': randomUUID(), ...headers });
        response.end(typeof body === 'string' ? body : JSON.stringify(body));
      };
      ca.#handle(request).then(send, () => response.destroy());
    });
    await once(ca.#server.listen(0, '127.0.0.1'), 'listening');
    ca.url = `https://127.0.0.1:${(ca.#server.address() as AddressInfo).port}`;
    return ca;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  received(step: string): StubRequest[] {
    return this.requests.filter((request) => request.step === step);
  }

  async #handle(incoming: IncomingMessage): Promise<StubReply> {
    const jws = JSON.parse((await text(incoming)) || '{}');
    const path = incoming.url ?? '';
    const key = decode(jws.protected).jwk?.x ?? '';
    const request = { step: path.split('/')[1] ?? '', path, key, payload: decode(jws.payload) };
    this.requests.push(request);
    return (await this.intercept(request)) ?? this.reply(request);
  }

  /** The regular reply. */
  async reply({ step, path, key, payload }: StubRequest): Promise<StubReply> {
    const { url, window } = this;
    if (step === 'nonce') return {};
    if (step === 'ari') return { headers: { 'retry-after': '7200' }, body: { suggestedWindow: window } };
    if (step === 'directory') {
      const urls = {
        newNonce: `${url}/nonce`,
        newAccount: `${url}/account`,
        newOrder: `${url}/new`,
        keyChange: `${url}/key`,
      };
      return { body: { ...urls, ...(window && { renewalInfo: `${url}/ari` }), meta: { profiles: { short: '' } } } };
    }
    const { accountKeys } = this;
    if (payload['termsOfServiceAgreed'] === true) accountKeys.add(key);
    if (key === '' ? accountKeys.size === 0 : !accountKeys.has(key)) return problem(400, 'accountDoesNotExist');
    if (step === 'key') {
      if (!accountKeys.delete(decode(payload['payload']).oldKey.x)) return problem(400, 'malformed');
      accountKeys.add(decode(payload['protected']).jwk.x);
      return {};
    }
    if (step === 'account') return { headers: { location: `${url}/account/1` }, body: { status: 'valid' } };
    if (step !== 'new') return this.#orderReply(step, Number(path.split('/')[2]), payload);
    const [identifier] = payload['identifiers'] as unknown[];
    const at = this.orders.push({ status: 'pending', identifier, certPem: '' }) - 1;
    return { status: 201, headers: { location: `${url}/order/${at}` }, body: {} };
  }

  async #orderReply(step: string, at: number, payload: StubRequest['payload']): Promise<StubReply> {
    const order = this.orders[at];
    if (order === undefined) return problem(404, 'malformed');
    const link = (name: string): string => `${this.url}/${name}/${at}`;
    if (step === 'certificate') return { body: order.certPem };
    if (step === 'authorization') {
      const status = order.status === 'pending' ? 'pending' : 'valid';
      const challenges = ['unknown-01', 'http-01'].map((type) => ({
        type,
        status,
        url: link('challenge'),
        token: 't',
      }));
      return { body: { status, identifier: order.identifier, challenges } };
    }
    if (step === 'challenge') order.status = 'ready';
    if (step === 'finalize') {
      if (order.status !== 'ready') return problem(403, 'orderNotReady');
      order.certPem = await this.#sign(String(payload['csr']), at);
      order.status = 'valid';
    }
    const links = { finalize: link('finalize'), certificate: link('certificate') };
    return { body: { status: order.status, authorizations: [link('authorization')], ...links } };
  }

  /** The first certificate has the key identifier and the serial number of the example in RFC 9773 §4.1. */
  async #sign(csr: string, at: number): Promise<string> {
    const { publicKey, extensions } = new Pkcs10CertificateRequest(new Uint8Array(Buffer.from(csr, 'base64url')));
    const certificate = await X509CertificateGenerator.create({
      serialNumber: `00${(0x87654321 + at).toString(16)}`,
      issuer: 'CN=Stub',
      notBefore: new Date(this.nowMs),
      notAfter: new Date(this.nowMs + LIFETIME_MS),
      publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      extensions: [...extensions, new AuthorityKeyIdentifierExtension('69885b6b87464041e1b37b847ba0ae2cde01c8d4')],
    });
    return certificate.toString('pem');
  }
}
