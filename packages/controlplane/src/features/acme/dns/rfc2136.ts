/** Publishes records with dynamic updates (RFC 2136). Its queries are signed too, because the key can select a view. */
import { randomInt } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { errorText } from '@flotilla/shared';
import { absolute, ancestry, parseDnsServer } from '@flotilla/shared/schema';
import type { Answer } from 'dns-packet';
import { explicitAlias, nameServerAt, type ResolverView } from './lookups.ts';
import { type DnsProvider, type DnsView, type NameServer, providerError, type TextRecord } from './provider.ts';
import { encodeName, sign, signatureFault, type TsigKey, UNSIGNED, words } from './tsig.ts';

const [OPCODE_UPDATE, TYPE_SOA, TYPE_TXT, CLASS_IN, CLASS_NONE] = [5 << 11, 6, 16, 1, 254];
const TTL_SECONDS = 60;
const TIMEOUT_MS = 10_000;
const NAME_ERROR = 3;
/** The output of BIND's `tsig-keygen`. */
const KEY_FILE = /^key\s+\S+\s*\{\s*algorithm\s+(hmac-sha(?:1|224|256|384|512));\s*secret\s+"([^"]+)";\s*\};$/;
const REFUSALS: Readonly<Record<number, string>> = {
  2: 'it has failed, and its log may say why (SERVFAIL)',
  4: 'it does not support updates (NOTIMP)',
  5: 'it does not serve this zone, or does not allow the key to change the record (REFUSED)',
  9: 'it does not serve this zone, or does not allow the key to change it (NOTAUTH)',
  10: 'the record is not in the zone (NOTZONE)',
};

interface Options {
  readonly zone: string;
  readonly server: string;
  readonly keyName: string;
  readonly algorithm: string;
  readonly credential: string;
  readonly resolvers: ResolverView;
}

export class Rfc2136Provider implements DnsProvider, DnsView {
  readonly #options: Options;
  readonly #server: { readonly host: string; readonly port: number };
  readonly #key: TsigKey;

  constructor(options: Options) {
    const { zone, server, keyName, credential } = options;
    const [, algorithm = options.algorithm, secret = credential] = KEY_FILE.exec(credential) ?? [];
    if (!/^[A-Za-z0-9+/]+=*$/.test(secret))
      throw providerError(
        `the secret for zone ${zone} must hold only the TSIG key in base64, or one SHA key from tsig-keygen`,
      );
    this.#options = options;
    this.#server = parseDnsServer(server) ?? { host: server, port: 0 };
    this.#key = { name: absolute(keyName), algorithm, secret: Buffer.from(secret, 'base64') };
  }

  add(record: TextRecord, signal: AbortSignal): Promise<void> {
    return this.#update(record, words(TYPE_TXT, CLASS_IN, 0, TTL_SECONDS), signal);
  }

  remove(record: TextRecord, signal: AbortSignal): Promise<void> {
    return this.#update(record, words(TYPE_TXT, CLASS_NONE, 0, 0), signal);
  }

  aliasOf(name: string, signal: AbortSignal): Promise<string | null> {
    return explicitAlias(name, async (each) => (await this.#query(each, 'CNAME', signal))[0]);
  }

  async nameServersOf(name: string, signal: AbortSignal): Promise<NameServer[]> {
    const zone = await this.#zoneOf(name, signal);
    const addresses: string[] = [];
    for (const host of (await this.#query(zone, 'NS', signal)).map(absolute))
      if (ancestry(host).includes(zone))
        addresses.push(...(await this.#query(host, 'A', signal)), ...(await this.#query(host, 'AAAA', signal)));
      else addresses.push(...(await this.#options.resolvers.addressesOf([host])));
    const primary = await lookup(this.#server.host, { all: true }).catch(() => []);
    return addresses.map((address) =>
      primary.some((each) => each.address === address) ? this.#primary(address, signal) : nameServerAt(address),
    );
  }

  primaryAt(address: string, signal: AbortSignal): NameServer | null {
    return address === this.#options.server ? this.#primary(address, signal) : null;
  }

  /** The name may be in a zone below the configured one, where the server would hide a record of the parent. */
  async #zoneOf(name: string, signal: AbortSignal): Promise<string> {
    const { zone } = this.#options;
    for (const candidate of ancestry(name).filter((each) => each.endsWith(`.${zone}`)))
      if ((await this.#query(candidate, 'SOA', signal)).length > 0) return candidate;
    return zone;
  }

  #primary(address: string, signal: AbortSignal): NameServer {
    return { address, textsOf: (name) => this.#query(name, 'TXT', signal).catch(() => null) };
  }

  /** `fixed` has the type, class and TTL, which decide between adding and deleting (RFC 2136 §2.5). */
  async #update({ name, value }: TextRecord, fixed: Buffer, signal: AbortSignal): Promise<void> {
    const header = words(randomInt(2 ** 16), OPCODE_UPDATE, 1, 0, 1, 0);
    const zone = [encodeName(await this.#zoneOf(name, signal)), words(TYPE_SOA, CLASS_IN)];
    const record = [encodeName(name), fixed, words(value.length + 1), Buffer.of(value.length), Buffer.from(value)];
    await this.#exchange(Buffer.concat([header, ...zone, ...record]), `update ${name}`, signal);
  }

  async #query(
    name: string,
    type: 'A' | 'AAAA' | 'CNAME' | 'NS' | 'SOA' | 'TXT',
    signal: AbortSignal,
  ): Promise<string[]> {
    const { decode, encode } = (await import('dns-packet')).default;
    const query = encode({ id: randomInt(2 ** 16), questions: [{ name, type }] });
    const { answers = [] } = decode(await this.#exchange(query, `look up ${name}`, signal));
    const textOf = (answer: Answer): string =>
      'data' in answer ? [answer.data as string | Buffer[]].flat().join('') : '';
    return answers.filter((answer) => answer.type === type && absolute(answer.name) === name).map(textOf);
  }

  async #exchange(message: Buffer, purpose: string, signal: AbortSignal): Promise<Buffer> {
    const failure = (reason: string) => providerError(`cannot ${purpose} at ${this.#options.server}: ${reason}`);
    const { signed, mac } = sign(message, this.#key);
    const timeout = AbortSignal.timeout(TIMEOUT_MS);
    let response: Buffer;
    let fault: string | null;
    try {
      response = await this.#send(signed, AbortSignal.any([signal, timeout]));
      fault = signatureFault(response, this.#key, mac);
    } catch (error) {
      throw failure(timeout.aborted ? 'it does not respond over TCP' : errorText(error));
    }
    const code = response.readUInt8(3) & 15;
    const refusal = code === 0 || code === NAME_ERROR ? null : (REFUSALS[code] ?? `response code ${code}`);
    // A server need not sign a refusal.
    const reason = fault === UNSIGNED ? (refusal ?? fault) : (fault ?? refusal);
    if (reason !== null) throw failure(reason);
    return response;
  }

  async #send(message: Buffer, signal: AbortSignal): Promise<Buffer> {
    const socket = connect({ ...this.#server, signal });
    socket.write(Buffer.concat([words(message.length), message]));
    let received = Buffer.alloc(0);
    for await (const chunk of socket) {
      received = Buffer.concat([received, chunk as Buffer]);
      const end = received.length < 2 ? Infinity : 2 + received.readUInt16BE(0);
      if (received.length >= end) return received.subarray(2, end);
    }
    throw new Error('it has closed the connection');
  }
}
