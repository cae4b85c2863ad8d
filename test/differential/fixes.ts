/** The deliberate differences from release 0.4.0. Each hides only the text that it changes, in the cases it affects. */
import { type Case, type Message, valueOf } from './cases.ts';
import type { Received, Setup } from './proxy.ts';

interface Fix {
  readonly applies: (item: Case, setup: Setup) => boolean;
  readonly receiver: keyof Received;
  readonly hides: RegExp;
}

const hasLength = (message: Message) => valueOf(message, 'content-length') !== undefined;
function continuesAfterLength(message: Message): boolean {
  const { body = '', trailers, end } = message;
  const length = parseInt(valueOf(message, 'content-length') ?? '', 10);
  return length === body.length ? (trailers ?? end) !== undefined : length === 0;
}

const isAllHttp2 = ({ client, backend }: Setup) => client === 2 && backend === 2;
const hasPath = ({ requests }: Case, prefix: string) =>
  requests.some((each) => valueOf(each, ':path')?.startsWith(prefix));
const TRAILERS = /<headers>\r\n([^:\r].*\r\n)+(?=<end>)/g;

/** Matches these fields in trailers, and HTTP/2 trailers that have no other fields. */
function inTrailers(names: string): RegExp {
  const line = `(${names}):.*\r\n`;
  return new RegExp(`<headers>\r\n(${line})+(?=<end>)|(?<=<(last chunk|headers)>\r\n([^:<\r].*\r\n)*)${line}`, 'gi');
}

const FIXES: readonly Fix[] = [
  // Text in a trusted proxy's X-Forwarded-For that is no IP address counts as 0.0.0.0.
  {
    applies: (_, { isTrusted }) => isTrusted,
    receiver: 'backend',
    hides: /(?<=\nx-real-ip: )(?!(203\.0\.113\.\d|127\.0\.0\.1|2001:db8::1)\r).*/gi,
  },
  // Only HTTP/2 clients get Early Hints.
  { applies: (_, { client }) => client === 1, receiver: 'client', hides: /HTTP\/1\.1 103[^]*?\r\n\r\n/g },
  // A value from a template is sent without surrounding white space, which receivers ignore.
  { applies: (_, { client }) => client === 1, receiver: 'client', hides: /(?<=^X-Local:.*) +(?=\r)/gm },
  // A route's `headers.response` applies to interim responses and upgrades too.
  {
    applies: (item) => hasPath(item, '/edit'),
    receiver: 'client',
    hides: /^(?<=(HTTP\/1\.1|:status:) 1\d\d.*\r\n(.+\r\n)*)(x.set|x.drop|via):.*\r\n/gim,
  },
  {
    applies: (item) =>
      item.kind === 'websocket' && hasPath(item, '/edit') && valueOf(item.response, ':status') !== '403',
    receiver: 'client',
    hides: /^(x.set|x.drop|via):.*\r\n/gim,
  },
  // Response headers that a route or a filter removes or replaces leave the trailers too.
  { applies: (item) => hasPath(item, '/edit'), receiver: 'client', hides: inTrailers('x.set|x.drop|via') },
  { applies: (item) => hasPath(item, '/filter'), receiver: 'client', hides: inTrailers('x.set|x.drop|x.samf|cookie') },
  // HTTP/2 messages with a Content-Length keep their trailers.
  {
    applies: ({ requests }, setup) =>
      isAllHttp2(setup) && requests.some((each) => hasLength(each) && each.trailers !== undefined),
    receiver: 'backend',
    hides: TRAILERS,
  },
  {
    applies: ({ response }, setup) => isAllHttp2(setup) && hasLength(response) && response.trailers !== undefined,
    receiver: 'client',
    hides: TRAILERS,
  },
  // For that, the proxy waits for the backend's stream to end, and reports an error that follows the complete body.
  {
    applies: ({ kind, response }, setup) =>
      isAllHttp2(setup) && kind === 'odd response' && continuesAfterLength(response),
    receiver: 'client',
    hides: /(\r\n)*<(end|reset 2)>$/,
  },
  // The client's stream also stays open after a head with a Content-Length of 0.
  {
    applies: ({ response }, setup) =>
      isAllHttp2(setup) &&
      Number(valueOf(response, 'content-length')) === 0 &&
      (response.body ?? response.trailers ?? response.end) !== undefined,
    receiver: 'client',
    hides: /(?<=\r\n)\r\n(?=<end>)/g,
  },
];

export function withoutFixes(received: Received, item: Case, setup: Setup): Received {
  const result = { ...received };
  for (const { applies, receiver, hides } of FIXES)
    if (applies(item, setup)) result[receiver] = result[receiver].replace(hides, '');
  return result;
}

/**
 * Release 0.4.0 forwarded a trusted proxy's X-Forwarded-Client-Cert. Hiding that line is not enough, because it also changes
 * the order in which the backend's requests are sorted.
 */
export const isForgedCertificate = ({ requests }: Case, { isTrusted }: Setup): boolean =>
  isTrusted && /x-forwarded-client-cert/i.test(JSON.stringify(requests));

/** Release 0.4.0 forwarded an HTTP/2 request whose only host is empty. `http2/malformed.test.ts` tests that it is refused. */
export const hasEmptyHost = ({ requests }: Case, { client }: Setup): boolean =>
  client === 2 && requests.some((each) => valueOf(each, ':authority') === undefined && valueOf(each, 'host') === '');
