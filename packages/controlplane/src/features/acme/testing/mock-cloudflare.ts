/**
 * The zones and DNS records of Cloudflare's API, after https://developers.cloudflare.com/api/, and a name server for
 * those records. Its pages have two items, so that every list needs paging.
 */
import { randomUUID } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { domainToUnicode } from 'node:url';
import { AUTHORITATIVE_ANSWER, decode, encode } from 'dns-packet';
import type { StubReply } from './stub-ca.ts';

const PAGE_COUNT = 2;
/** An international zone is found and returned only by its Unicode name. */
const ZONES = ['shop.test', 'bücher.test'].flatMap((name) =>
  ['moved', 'pending', 'active'].map((status) => ({ id: status, name, status })),
);

export function refusal(status: number, code: number, message: string, headers = {}): StubReply {
  return { status, headers, body: { success: false, errors: [{ code, message }], messages: [], result: null } };
}

const success = (result: unknown, rest = {}): StubReply => ({
  body: { success: true, errors: [], messages: [], result, ...rest },
});

function pageOf(items: readonly unknown[], query: URLSearchParams): StubReply {
  const page = Number(query.get('page') ?? 1);
  const info = { page, per_page: PAGE_COUNT, total_count: items.length };
  return success(items.slice((page - 1) * PAGE_COUNT, page * PAGE_COUNT), {
    result_info: { ...info, total_pages: Math.ceil(items.length / PAGE_COUNT) },
  });
}

export class MockCloudflare {
  /** The records of the active zone, by ID. */
  readonly records = new Map<string, Readonly<Record<'type' | 'name' | 'content', string>>>();
  readonly methods: string[] = [];
  /** Replaces the regular reply if it returns one. */
  intercept: (method: string) => StubReply | undefined = () => undefined;
  apiUrl = '';
  nameServer = '';
  readonly #api = createServer();
  readonly #dns = createSocket('udp4');

  async start(): Promise<void> {
    this.#api.on('request', (request, response) => {
      const send = ({ status = 200, headers, body }: StubReply): void =>
        void response.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body));
      this.#reply(request).then(send, () => response.destroy());
    });
    this.#dns.on('message', (query, { port, address }) => {
      const { id, questions = [] } = decode(query);
      const answers = [...this.records.values()]
        .filter(({ type, name }) => type === 'TXT' && name === questions[0]?.name)
        .map(({ name, content }) => ({ type: 'TXT' as const, name, data: content.replaceAll('"', '') }));
      this.#dns.send(encode({ id, type: 'response', flags: AUTHORITATIVE_ANSWER, questions, answers }), port, address);
    });
    await once(this.#api.listen(0, '127.0.0.1'), 'listening');
    await once(this.#dns.bind(0, '127.0.0.1'), 'listening');
    this.apiUrl = `http://127.0.0.1:${(this.#api.address() as AddressInfo).port}/client/v4`;
    this.nameServer = `127.0.0.1:${this.#dns.address().port}`;
  }

  close(): void {
    this.#api.close().closeAllConnections();
    this.#dns.close();
  }

  /** The valid tokens are `edit` and `read`. */
  async #reply(request: IncomingMessage): Promise<StubReply> {
    const { method = '', url = '', headers } = request;
    const { pathname, searchParams: query } = new URL(url, this.apiUrl);
    const body = await text(request);
    this.methods.push(method);
    const intercepted = this.intercept(method);
    if (intercepted !== undefined) return intercepted;
    if (!/^Bearer (edit|read)$/.test(headers.authorization ?? '')) return refusal(403, 9109, 'Invalid access token');
    if (method !== 'GET' && headers.authorization !== 'Bearer edit')
      return refusal(403, 10_000, 'Authentication error');
    if (pathname === '/client/v4/zones')
      return pageOf(
        ZONES.filter(({ name }) => name === query.get('name')),
        query,
      );
    const [path, id = ''] = /^\/client\/v4\/zones\/active\/dns_records(?:\/(.+))?$/.exec(pathname) ?? [];
    if (path === undefined) return refusal(404, 7003, `Could not route to ${pathname}`);
    if (method === 'DELETE')
      return this.records.delete(id) ? success({ id }) : refusal(404, 81_044, 'Record does not exist.');
    const matching = (type: unknown, name: unknown) =>
      [...this.records]
        .filter(([, record]) => record.type === type && record.name === name)
        .map(([key, record]) => ({ ...record, id: key, name: domainToUnicode(record.name) }));
    if (method === 'GET') return pageOf(matching(query.get('type'), query.get('name.exact')), query);
    const { type, name, content } = JSON.parse(body);
    if (matching(type, name).some((record) => record.content === content))
      return refusal(400, 81_058, 'An identical record already exists.');
    this.records.set(randomUUID(), { type, name, content });
    return success(matching(type, name).at(-1));
  }
}
