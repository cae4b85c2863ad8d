/** Publishes records through version 4 of Cloudflare's API. */
import { setTimeout as sleep } from 'node:timers/promises';
import { domainToASCII, domainToUnicode } from 'node:url';
import { errorText } from '@flotilla/shared';
import { sendRequest } from '@flotilla/shared/runtime';
import { absolute } from '@flotilla/shared/schema';
import { parseJson } from '../client.ts';
import { retryAfterMs } from '../errors.ts';
import { REQUEST_TIMEOUT_MS, RESPONSE_MAX_BYTES } from '../limits.ts';
import { nameServerAt, type ResolverView } from './lookups.ts';
import { type DnsProvider, type DnsView, type NameServer, providerError, type TextRecord } from './provider.ts';

const TTL_SECONDS = 60;
/** The largest page that the list of zones allows. */
const PAGE_SIZE_COUNT = 50;
const PAGES_MAX_COUNT = 200;
const [RECORD_MISSING, RECORD_EXISTS] = [[81_044], [81_057, 81_058]];
/** Cloudflare blocks a token for five minutes. A shorter delay is waited for within the attempt. */
const RATE_LIMIT = { defaultMs: 300_000, waitMaxMs: 10_000, retriesCount: 3 };

interface Options {
  readonly zone: string;
  readonly apiUrl: string;
  readonly credential: string;
  readonly resolvers: ResolverView;
}

interface Envelope {
  readonly success?: boolean;
  readonly errors?: readonly ApiError[];
  readonly result?: unknown;
  readonly result_info?: { readonly total_pages?: number };
}

interface ApiError {
  readonly code: number;
  readonly message: string;
  readonly error_chain?: readonly ApiError[];
}

interface Zone {
  readonly id: string;
  readonly name: string;
  readonly status?: string;
  readonly name_servers?: readonly string[];
}

interface Call {
  readonly body?: object;
  /** The codes of errors which mean that the change is not needed. */
  readonly harmless?: readonly number[];
  readonly signal: AbortSignal;
}

/** Cloudflare returns international names in Unicode or in their xn-- form, depending on the endpoint. */
const asciiName = (name: string): string => absolute(domainToASCII(name) || name);

export class CloudflareProvider implements DnsProvider, DnsView {
  readonly #options: Options;
  #zone: Zone | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  async add({ name, value }: TextRecord, signal: AbortSignal): Promise<void> {
    const body = { type: 'TXT', name, content: `"${value}"`, ttl: TTL_SECONDS };
    await this.#call('POST', await this.#recordsPath(signal), { body, harmless: RECORD_EXISTS, signal });
  }

  async remove({ name, value }: TextRecord, signal: AbortSignal): Promise<void> {
    for (const { id, content } of await this.#records('TXT', name, signal))
      if (content.replaceAll('"', '') === value)
        await this.#call('DELETE', `${await this.#recordsPath(signal)}/${id}`, { harmless: RECORD_MISSING, signal });
  }

  async aliasOf(name: string, signal: AbortSignal): Promise<string | null> {
    const [alias] = await this.#records('CNAME', name, signal);
    return alias === undefined ? null : asciiName(alias.content);
  }

  async nameServersOf(_name: string, signal: AbortSignal): Promise<NameServer[]> {
    const { name_servers: hosts = [] } = await this.#findZone(signal);
    return (await this.#options.resolvers.addressesOf(hosts)).map(nameServerAt);
  }

  async #findZone(signal: AbortSignal): Promise<Zone> {
    if (this.#zone !== undefined) return this.#zone;
    const { zone: name } = this.#options;
    // Zones are found by their Unicode name, unlike records.
    const listed = await this.#list<Zone>('/zones', { name: domainToUnicode(name) || name }, signal);
    const zones = listed.filter((zone) => asciiName(zone.name) === name);
    // A zone that has moved to another account remains in the previous one.
    this.#zone = zones.find(({ status }) => status === 'active') ?? zones[0];
    if (this.#zone === undefined) throw providerError(`Cloudflare shows no zone ${name} to this token`);
    return this.#zone;
  }

  async #recordsPath(signal: AbortSignal): Promise<string> {
    return `/zones/${(await this.#findZone(signal)).id}/dns_records`;
  }

  async #records(type: string, name: string, signal: AbortSignal) {
    type Item = Readonly<Record<'id' | 'type' | 'name' | 'content', string>>;
    const items = await this.#list<Item>(await this.#recordsPath(signal), { type, 'name.exact': name }, signal);
    return items.filter((item) => item.type === type && asciiName(item.name) === name);
  }

  async #list<T>(path: string, filter: Readonly<Record<string, string>>, signal: AbortSignal): Promise<T[]> {
    const items: T[] = [];
    for (let page = 1, pagesCount = 1; page <= Math.min(pagesCount, PAGES_MAX_COUNT); page++) {
      const query = new URLSearchParams({ ...filter, page: String(page), per_page: String(PAGE_SIZE_COUNT) });
      const { result, result_info: info } = await this.#call('GET', `${path}?${query}`, { signal });
      if (!Array.isArray(result)) throw providerError(`Cloudflare has sent no list for ${path}`);
      items.push(...(result as T[]));
      pagesCount = info?.total_pages ?? 1;
    }
    return items;
  }

  async #call(method: string, path: string, { body, harmless = [], signal }: Call): Promise<Envelope> {
    const { apiUrl, credential, zone } = this.#options;
    if (!/^[!-~]+$/.test(credential)) throw providerError(`the secret for zone ${zone} must hold only the API token`);
    for (let retries = 0; ; retries++) {
      const { status, headers, text } = await sendRequest(`${apiUrl.replace(/\/$/, '')}${path}`, {
        method,
        headers: { authorization: `Bearer ${credential}`, 'content-type': 'application/json' },
        body: body === undefined ? null : JSON.stringify(body),
        signal: AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
        responseMaxBytes: RESPONSE_MAX_BYTES,
      }).catch((error: unknown) => {
        throw providerError(`cannot reach Cloudflare: ${errorText(error)}`);
      });
      // An outage is reported with an HTML page.
      const envelope = parseJson<Envelope>(text) ?? { success: false };
      const errors = flatten(envelope.errors);
      if ((status < 300 && envelope.success !== false) || errors.some(({ code }) => harmless.includes(code)))
        return envelope;
      const delayMs = status === 429 ? retryAfterMs(headers) || RATE_LIMIT.defaultMs : 0;
      const reason = errors.map(({ code, message }) => `${message} (${code})`).join('; ') || `status ${status}`;
      if (delayMs === 0 || delayMs > RATE_LIMIT.waitMaxMs || retries === RATE_LIMIT.retriesCount)
        throw providerError(`Cloudflare has refused a request for zone ${zone}: ${reason}`, delayMs);
      await sleep(delayMs, undefined, { signal });
    }
  }
}

/** A proxy in front of the API may send errors in another format. */
function flatten(errors: unknown): ApiError[] {
  const list = (Array.isArray(errors) ? errors : []) as readonly (ApiError | null)[];
  return list.flatMap((error) => (error?.message === undefined ? [] : [error, ...flatten(error.error_chain)]));
}
