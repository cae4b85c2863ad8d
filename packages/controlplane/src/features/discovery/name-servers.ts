/**
 * Sends the queries of one lookup to a list of DNS servers. Node's resolver takes SERVFAIL and REFUSED as final, even if
 * it has other servers, so each server gets a resolver of its own. Resolvers retry truncated answers over TCP.
 */
import { promises as dns } from 'node:dns';
import { LOOKUP_ATTEMPTS_COUNT, LOOKUP_TIMEOUT_MS } from './limits.ts';

interface Server {
  /** Undefined for the system's configuration. */
  readonly address: string | undefined;
  readonly resolver: dns.Resolver;
}

export class NameServers {
  #servers: readonly Server[];
  #hasAnswer = false;

  /** If `addresses` is empty, the servers of the system are used. */
  constructor(addresses: readonly string[]) {
    const first = serverAt(addresses[0]);
    const others = (addresses.length > 0 ? addresses : first.resolver.getServers()).slice(1);
    this.#servers = [first, ...others.map(serverAt)];
  }

  /** Whether the answers come from the server that Docker runs for each container. */
  get isDocker(): boolean {
    return this.#servers[0]?.resolver.getServers()[0]?.split(':')[0] === '127.0.0.11';
  }

  /** Returns the first answer, and rejects if it is negative. If all servers fail, it rejects with the first error. */
  async query<T>(send: (resolver: dns.Resolver) => Promise<T>): Promise<T> {
    const attempts = this.#servers.map((server) => ({ server, count: 1 }));
    let firstError: unknown;
    for (const { server, count } of attempts) {
      try {
        // A resolver shortens its timeout after fast answers, so a retry uses a new one.
        const answer = await send((count === 1 ? server : serverAt(server.address)).resolver);
        this.#noteAnswer(server);
        return answer;
      } catch (error) {
        if (hasNoRecords(error)) {
          this.#noteAnswer(server);
          throw error;
        }
        firstError ??= error;
        if (codeOf(error) === 'ETIMEOUT' && count < LOOKUP_ATTEMPTS_COUNT) attempts.push({ server, count: count + 1 });
      }
    }
    throw firstError;
  }

  /** Later queries start with the server that answered the first one, so that a dead server costs only one timeout. */
  #noteAnswer(server: Server): void {
    if (!this.#hasAnswer) this.#servers = [server, ...this.#servers.filter((other) => other !== server)];
    this.#hasAnswer = true;
  }
}

function serverAt(address: string | undefined): Server {
  const resolver = new dns.Resolver({ timeout: LOOKUP_TIMEOUT_MS, maxTimeout: LOOKUP_TIMEOUT_MS, tries: 1 });
  if (address !== undefined) resolver.setServers([address]);
  return { address, resolver };
}

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

/** Whether the name has no records of the requested type, or does not exist. */
export const hasNoRecords = (error: unknown): boolean => ['ENODATA', 'ENOTFOUND'].includes(codeOf(error));

const LOOKUP_ERRORS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'the name does not exist',
  ENODATA: 'the name has no addresses',
  ETIMEOUT: 'no DNS server answers',
  ECONNREFUSED: 'the DNS servers refuse connections',
  ESERVFAIL: 'the DNS server failed',
  EREFUSED: 'the DNS server refuses to answer',
};

export function lookupErrorText(error: unknown): string {
  const code = codeOf(error);
  const text = LOOKUP_ERRORS[code] ?? 'the lookup failed';
  return code === '' ? text : `${text} (${code})`;
}
