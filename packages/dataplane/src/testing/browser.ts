/** A minimal browser with cookies and redirects. It connects only to the loopback ports that it is given. */
import { type Received, send, type SendOptions } from './configured-proxy.ts';

const COOKIE_MAX_BYTES = 4_096;
const REDIRECTS_MAX_COUNT = 20;
const PAGE_LOAD = { accept: 'text/html', 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' };

export class Browser {
  /** The port that serves each host. Tests change it to move the browser to another node. */
  readonly ports: Record<string, number>;
  protocol: NonNullable<SendOptions['protocol']> = 'HTTP/1.1';
  readonly #jars = new Map<string, Map<string, string>>();

  constructor(ports: Record<string, number>) {
    this.ports = ports;
  }

  cookies(host = 'app.test'): Map<string, string> {
    const jar = this.#jars.get(host) ?? new Map<string, string>();
    this.#jars.set(host, jar);
    return jar;
  }

  /** Sends one request as a script would. An https URL is sent as if by a proxy that terminates TLS. */
  async fetch(url: string, options: SendOptions = {}): Promise<Received> {
    const response = await this.send(url, options);
    this.store(response.headers['set-cookie'], new URL(url).hostname);
    return response;
  }

  /** Like `fetch`, but does not store cookies, so that a test can delay or lose the response. */
  async send(url: string, options: SendOptions = {}): Promise<Received> {
    const { host, hostname, origin, protocol: scheme } = new URL(url);
    const port = this.ports[host];
    if (port === undefined) throw new Error(`the browser was sent to the unknown host ${host}`);
    const jar = this.cookies(hostname);
    const cookie = [...jar].map((pair) => pair.join('=')).join('; ');
    return send(port, url.slice(origin.length), {
      protocol: hostname === '127.0.0.1' ? 'HTTP/1.1' : this.protocol,
      ...options,
      headers: {
        host,
        ...(cookie !== '' && { cookie }),
        ...(scheme === 'https:' && { 'x-forwarded-proto': 'https' }),
        ...options.headers,
      },
    });
  }

  store(lines: readonly string[] = [], host = 'app.test'): void {
    const jar = this.cookies(host);
    for (const line of lines) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? [];
      if (/Max-Age=0|expires=Thu, 01 Jan 1970/i.test(line)) jar.delete(name);
      else if (line.length <= COOKIE_MAX_BYTES) jar.set(name, value);
    }
  }

  /** Loads a page and follows its redirects, up to the first one whose URL contains `stopAt`. */
  async visit(first: string, stopAt?: string): Promise<Received & { readonly url: string }> {
    let url = first;
    for (let count = 0; count < REDIRECTS_MAX_COUNT; count++) {
      const response = await this.fetch(url, { headers: PAGE_LOAD });
      const { location } = response.headers;
      if (location === undefined) return { ...response, url };
      url = new URL(location, url).href;
      if (stopAt !== undefined && url.includes(stopAt)) return { ...response, url };
    }
    throw new Error('too many redirects');
  }
}
