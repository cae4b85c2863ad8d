/** Requests a page from a listener of this node, with the HTTP client of the health checks. */
import { visitContext } from '../../node/certificate-visit.ts';
import { NO_SOCKET, probe } from './probe.ts';
import type { ProbeTarget } from './target.ts';

export interface PageVisit {
  /** A port on the loopback interface, and the bytes with which the connection must begin. */
  readonly port: number;
  readonly token: string;
  readonly tls: { readonly host: string; readonly checksCertificate: boolean } | null;
  readonly authority: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string | undefined;
  readonly timeoutMs: number;
}

/** It has nothing of the body or the headers. */
export interface VisitedPage {
  readonly status: number | null;
  /** Why the response is missing or incomplete, or null. */
  readonly failure: string | null;
  readonly hasText: boolean;
}

/** The fields of a check that a single request does not use. */
const UNUSED = {
  intervalMs: 0,
  healthyAfter: 0,
  unhealthyAfter: 0,
  observers: 'any',
  expectStatus: [],
  port: null,
} as const;

/** Returns null if this node lacks a socket. */
export function visitPage(page: PageVisit): Promise<VisitedPage | null> {
  const { port, token, tls, authority, path, text = '', timeoutMs } = page;
  const headers = { ...page.headers, 'Accept-Encoding': 'identity' };
  const request = { protocol: 'http', method: 'GET', path, host: authority, headers, timeoutMs } as const;
  const target: ProbeTarget = {
    ...{ pool: '', backend: '', host: '127.0.0.1', port, http2: false, proxyProtocol: 'none', isPage: true },
    health: { ...UNUSED, ...request, tls: tls !== null, tlsOptions: null, proxyProtocol: false },
    tls: tls && { verify: false, serverName: tls.host.replaceAll(/[[\]]/g, ''), context: visitContext },
    visit: { token, text, certifiedHost: tls?.checksCertificate === true ? tls.host : null },
    secret: () => undefined,
  };
  return new Promise((resolve) => {
    probe(target, ({ detail, response }, code) => {
      const { status = null, hasText } = response ?? {};
      const failure = hasText === undefined ? detail : null;
      resolve(code === NO_SOCKET ? null : { status, failure, hasText: hasText === true });
    });
  });
}
