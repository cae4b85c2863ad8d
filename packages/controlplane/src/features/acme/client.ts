/** The transport of ACME (RFC 8555 §6): the directory, nonces and signed requests. It knows nothing about orders. */
import { createHash, createHmac, createPublicKey, type KeyObject, sign } from 'node:crypto';
import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CertificateSpec, errorText } from '@flotilla/shared';
import { backendTlsContext, type HttpResponse, sendRequest } from '@flotilla/shared/runtime';
import { AcmeError, type Problem, problemCode, problemText, retryAfterMs } from './errors.ts';
import {
  ACCOUNT_PAUSE_MAX_MS,
  CONNECTION_IDLE_MS,
  DIRECTORY_MAX_AGE_MS,
  JOBS_MAX_COUNT,
  NONCE_RETRIES_COUNT,
  PAUSE_MS,
  REQUEST_GAPS_MS,
  REQUEST_TIMEOUT_MS,
  RESPONSE_MAX_BYTES,
} from './limits.ts';

export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  readonly keyChange?: string;
  readonly renewalInfo?: string;
  readonly meta?: {
    readonly externalAccountRequired?: boolean;
    readonly profiles?: Readonly<Record<string, string>>;
  };
}

export interface Account {
  /** An ECDSA key on P-256. */
  readonly key: KeyObject;
  /** If empty, requests carry the public key instead. */
  readonly url: string;
}

export interface ClientOptions {
  readonly directory: string;
  readonly ca: CertificateSpec | undefined;
  readonly version: string;
  readonly signal: AbortSignal;
}

type RequestKind = keyof typeof REQUEST_GAPS_MS;

/** Concurrent jobs share one client, and so its connections, directory, nonces and request rate. */
export class AcmeClient {
  readonly #options: ClientOptions;
  readonly #agent: Agent;
  #directory: { readonly untilMs: number; readonly result: Promise<Directory> } | null = null;
  /** The newest is last and is used first, because a retry after `badNonce` must use that of the error (§6.5). */
  readonly #nonces: string[] = [];
  readonly #turns = new Map<RequestKind, Promise<void>>();

  constructor(options: ClientOptions) {
    this.#options = options;
    const secureContext = backendTlsContext({ ca: options.ca, client: undefined });
    this.#agent = new Agent({ keepAlive: true, timeout: CONNECTION_IDLE_MS, secureContext });
  }

  close(): void {
    this.#agent.destroy();
  }

  directory(): Promise<Directory> {
    if (this.#directory !== null && performance.now() < this.#directory.untilMs) return this.#directory.result;
    const result = this.#fetchDirectory().catch((error: unknown) => {
      this.#directory = null;
      throw error;
    });
    this.#directory = { untilMs: performance.now() + DIRECTORY_MAX_AGE_MS, result };
    return result;
  }

  async #fetchDirectory(): Promise<Directory> {
    const { directory: url } = this.#options;
    const directory = parseJson<Partial<Directory>>((await this.#send('directory', url, null)).text);
    if (!directory?.newNonce || !directory.newAccount || !directory.newOrder)
      throw new AcmeError(`${url} is not an ACME directory`, { isTemporary: true, pauseMs: PAUSE_MS });
    return directory as Directory;
  }

  get(url: string): Promise<HttpResponse> {
    return this.#send('other', url, null);
  }

  /** Without a payload, this is a POST-as-GET request. */
  async post(account: Account, url: string, payload?: object): Promise<HttpResponse> {
    for (let retries = 0; ; retries++) {
      if (this.#nonces.length === 0) await this.#send('nonce', (await this.directory()).newNonce, null);
      const body = signed(account, { nonce: this.#nonces.pop(), url }, payload);
      try {
        return await this.#send(account.url === '' ? 'account' : 'other', url, JSON.stringify(body));
      } catch (error) {
        const isStale = error instanceof AcmeError && error.facts.code === 'badNonce';
        if (!isStale || retries === NONCE_RETRIES_COUNT) throw error;
      }
    }
  }

  async #send(kind: RequestKind, url: string, body: string | null): Promise<HttpResponse> {
    const { signal, version } = this.#options;
    if (!URL.canParse(url) || new URL(url).protocol !== 'https:')
      throw new AcmeError(`"${url}" is not a valid https URL`);
    const turn = this.#turns.get(kind) ?? Promise.resolve();
    this.#turns.set(
      kind,
      turn.then(() => sleep(signal.aborted ? 0 : REQUEST_GAPS_MS[kind])),
    );
    await turn;
    const response = await sendRequest(url, {
      method: body !== null ? 'POST' : kind === 'nonce' ? 'HEAD' : 'GET',
      body,
      headers: {
        'user-agent': `flotilla/${version}`,
        ...(body !== null && { 'content-type': 'application/jose+json' }),
      },
      agent: this.#agent,
      signal: AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
      responseMaxBytes: RESPONSE_MAX_BYTES,
    }).catch((error: unknown) => {
      const message = `cannot reach ${new URL(url).host}: ${networkText(error)}`;
      const { code = '' } = error as NodeJS.ErrnoException;
      throw new AcmeError(message, { code, isTemporary: true, pauseMs: PAUSE_MS });
    });
    const nonce = response.headers['replay-nonce'];
    if (typeof nonce === 'string') this.#nonces.push(nonce);
    if (this.#nonces.length > JOBS_MAX_COUNT) this.#nonces.shift();
    if (response.status >= 300) throw responseError(url, response);
    const { location } = response.headers;
    if (location && !URL.canParse(location)) response.headers.location = URL.parse(location, url)?.href;
    return response;
  }
}

function networkText(error: unknown): string {
  const { code = '' } = error as NodeJS.ErrnoException;
  if (code === 'ABORT_ERR') return `no response within ${REQUEST_TIMEOUT_MS / 1_000} s`;
  const isUntrusted = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code);
  return isUntrusted ? 'its certificate is not trusted; name its CA bundle in acme.ca' : errorText(error);
}

function responseError(url: string, { status, headers, text }: HttpResponse): AcmeError {
  const problem = parseJson<Problem>(text) ?? {};
  const code = problemCode(problem);
  const isTemporary = status >= 500 || status === 429 || code === 'rateLimited' || code === 'badNonce';
  const delayMs = retryAfterMs(headers);
  return new AcmeError(code === '' ? `${url} returned status ${status}` : `the CA reports: ${problemText(problem)}`, {
    code,
    status,
    isTemporary,
    retryAfterMs: delayMs,
    pauseMs: isTemporary ? Math.min(Math.max(delayMs, PAUSE_MS), ACCOUNT_PAUSE_MAX_MS) : 0,
  });
}

export function parseJson<T>(text: string): T | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' ? (value as T | null) : null;
  } catch {
    // Proxies and maintenance pages respond with HTML.
    return null;
  }
}

export function bodyOf<T>({ text }: HttpResponse): T {
  const body = parseJson<T>(text);
  if (body === null) throw new AcmeError('the response of the CA is not JSON', { isTemporary: true });
  return body;
}

export function locationOf({ headers: { location } }: HttpResponse): string {
  if (!location) throw new AcmeError('the response of the CA lacks the Location header');
  return location;
}

/** RFC 8555 §8.1. */
export function keyAuthorization({ key }: Account, token: string): string {
  const thumbprint = createHash('sha256').update(JSON.stringify(publicJwk(key)));
  return `${token}.${thumbprint.digest('base64url')}`;
}

/** RFC 8555 §7.3.4. */
export function externalBinding(key: KeyObject, url: string, eab: { readonly keyId: string; readonly hmac: Buffer }) {
  return jws({ alg: 'HS256', kid: eab.keyId, url }, publicJwk(key), (input) =>
    createHmac('sha256', eab.hmac).update(input).digest(),
  );
}

/** The inner JWS of RFC 8555 §7.3.5. */
export function keyChangePayload(account: Account, newKey: KeyObject, url: string): object {
  return signed({ key: newKey, url: '' }, { url }, { account: account.url, oldKey: publicJwk(account.key) });
}

function signed({ key, url }: Account, header: object, payload: object | undefined): object {
  const signer = url === '' ? { jwk: publicJwk(key) } : { kid: url };
  return jws({ alg: 'ES256', ...signer, ...header }, payload, (input) =>
    sign('sha256', input, { key, dsaEncoding: 'ieee-p1363' }),
  );
}

/** The members are in the order that a thumbprint requires (RFC 7638 §3). */
function publicJwk(key: KeyObject): object {
  const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' });
  return { crv, kty, x, y };
}

function jws(header: object, content: object | undefined, signInput: (input: Buffer) => Buffer): object {
  const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
  const [head, payload] = [encode(header), content === undefined ? '' : encode(content)];
  return { protected: head, payload, signature: signInput(Buffer.from(`${head}.${payload}`)).toString('base64url') };
}
