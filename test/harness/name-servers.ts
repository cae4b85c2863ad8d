/** Runs BIND and Knot on loopback, and a resolver that records what the CA sees. */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitFor } from '@flotilla/shared/testing';

const HOST = '127.0.0.1';
/** BIND shows its external view only to this client, and to signed requests. */
const OUTSIDE = '127.0.0.2';
export const TSIG_KEY = Buffer.alloc(32, 9).toString('base64');
export const IS_ROOT = process.getuid?.() === 0;

export type Product = 'bind' | 'knot';

const recordsOf = (product: Product): string => `
_acme-challenge.apex TXT foreign
_acme-challenge.alias CNAME target.other-${product}.test.
*.wild CNAME wrong.other-${product}.test.
_acme-challenge.split TXT external
child NS ns`;

/**
 * Each product is the primary of PRODUCT.test, other-PRODUCT.test and lag-PRODUCT.test. The other one is a secondary
 * of the last zone. It starts with a copy, because it would retry a failed first transfer at any time, and changes only
 * after `notify`. BIND's internal view has another PRODUCT.test. Knot also has hook.test.
 * child.PRODUCT.test is a zone of its own. Both also accept the key `sha224`, with that algorithm.
 */
export class NameServers {
  readonly folder = mkdtempSync(join(tmpdir(), 'flotilla-dns-'));
  readonly ports = { bind: 0, knot: 0, recorder: 0 };
  /** The TXT values in each answer of the recorder. */
  readonly answers: string[][] = [];
  /** The server that the recorder queries. */
  upstream = new Resolver();
  /** NS records have no port, so Knot also listens on port 53 of this address if it runs as root. */
  readonly #publicHost = `127.107.${randomInt(256)}.${randomInt(1, 255)}`;
  readonly #resources = new AsyncDisposableStack();

  async start(): Promise<void> {
    const [bind = 0, knot = 0, recorder = 0] = await freePorts(3);
    Object.assign(this.ports, { bind, knot, recorder });
    this.#resources.defer(() => rmSync(this.folder, { recursive: true, force: true }));
    await this.#run('named', '-f', '-4', '-n', '1', '-c', this.#file('named.conf', this.#bindConfig()));
    await waitFor('BIND', () => this.resolver('bind').resolveSoa('lag-bind.test'));
    await this.#run('knotd', '-c', this.#file('knot.conf', this.#knotConfig()));
    await waitFor('Knot', () => this.resolver('knot').resolveSoa('hook.test'));
    this.#record();
  }

  close(): Promise<void> {
    return this.#resources.disposeAsync();
  }

  address(server: keyof NameServers['ports']): string {
    return `${HOST}:${this.ports[server]}`;
  }

  resolver(product: Product, view: 'external' | 'internal' = 'external'): Resolver {
    const resolver = new Resolver({ timeout: 1_000, tries: 3 });
    resolver.setServers([this.address(product)]);
    resolver.setLocalAddress(view === 'external' ? OUTSIDE : HOST);
    return resolver;
  }

  /** Makes a secondary refresh a zone (RFC 1996). */
  async notify(secondary: Product, zone: string): Promise<void> {
    const name = zone.split('.').flatMap((label) => [label.length, ...Buffer.from(label)]);
    await using socket = createSocket('udp4');
    const message = Buffer.of(0, 1, 0x24, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...name, 0, 0, 6, 0, 1);
    socket.send(message, this.ports[secondary], HOST);
    await once(socket, 'message', { signal: AbortSignal.timeout(5_000) });
  }

  async #run(program: string, ...args: string[]): Promise<void> {
    const child = spawn(program, args, { stdio: 'ignore' });
    await once(child, 'spawn');
    const closed = once(child, 'close');
    this.#resources.defer(async () => void (child.kill('SIGKILL') && (await closed)));
  }

  #file(name: string, text: string): string {
    writeFileSync(join(this.folder, name), `${text}\n`);
    return join(this.folder, name);
  }

  #zone(file: string, records = '', nameServer = HOST): string {
    return this.#file(file, `$TTL 60\n@ SOA ns admin 1 3600 3600 86400 0\n@ NS ns\nns A ${nameServer}\n${records}`);
  }

  #bindConfig(): string {
    const primary = (zone: string, records = '', file = zone): string =>
      `zone "${zone}" { type primary; file "${this.#zone(file, records)}"; allow-update { key flotilla; key sha224; }; };`;
    const internal = (zone: string) => primary(zone, '_acme-challenge.split CNAME internal', `internal-${zone}`);
    return `key flotilla { algorithm hmac-sha256; secret "${TSIG_KEY}"; };
      key sha224 { algorithm hmac-sha224; secret "${TSIG_KEY}"; };
      controls {};
      logging { category default { null; }; };
      options { directory "${this.folder}"; pid-file none; session-keyfile none; recursion no; notify no;
        dnssec-validation no; listen-on port ${this.ports.bind} { ${HOST}; }; allow-transfer { any; }; };
      view external { match-clients { key flotilla; key sha224; ${OUTSIDE}; };
        ${primary('child.bind.test')}
        ${primary('bind.test', recordsOf('bind'))} ${primary('other-bind.test')} ${primary('lag-bind.test')} };
      view internal { ${internal('bind.test')} ${internal('knot.test')}
        zone "lag-knot.test" { type secondary; file "${this.#zone('copy-knot')}"; masterfile-format text;
          primaries { ${HOST} port ${this.ports.knot}; }; }; };`;
  }

  #knotConfig(): string {
    const primary = (zone: string, records = '', nameServer = HOST): string =>
      `  - domain: ${zone}\n    file: ${this.#zone(zone, records, nameServer)}`;
    return `server:
  listen: [${HOST}@${this.ports.knot}${IS_ROOT ? `, ${this.#publicHost}@53` : ''}]
  rundir: ${this.folder}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
log:
  - target: stderr
    any: error
database:
  storage: ${this.folder}
key:
  - id: flotilla
    algorithm: hmac-sha256
    secret: ${TSIG_KEY}
  - id: sha224
    algorithm: hmac-sha224
    secret: ${TSIG_KEY}
remote:
  - id: bind
    address: ${HOST}@${this.ports.bind}
    key: flotilla
acl:
  - id: update
    key: [flotilla, sha224]
    action: update
  - id: transfer
    address: ${HOST}
    action: [transfer, notify]
template:
  - id: default
    storage: ${this.folder}
    acl: [update, transfer]
zone:
${primary('knot.test', recordsOf('knot'))}
${primary('child.knot.test')}
${primary('other-knot.test')}
${primary('lag-knot.test')}
${primary('hook.test', '', this.#publicHost)}
  - domain: lag-bind.test
    file: ${this.#zone('copy-bind')}
    master: bind`;
  }

  /** Answers TXT queries. It resolves a CNAME into another zone, which an authoritative server does not. */
  #record(): void {
    const socket = this.#resources.use(createSocket('udp4'));
    const answer = async (query: Buffer): Promise<Buffer> => {
      const labels: string[] = [];
      let at = 12;
      for (; query[at] !== 0; at += query.readUInt8(at) + 1)
        labels.push(query.toString('latin1', at + 1, at + 1 + query.readUInt8(at)));
      const [name = labels.join('.')] = await this.upstream.resolveCname(labels.join('.')).catch(() => []);
      const texts = await textsAt(this.upstream, name);
      this.answers.push(texts);
      const records = texts.map((text) =>
        Buffer.of(0xc0, 12, 0, 16, 0, 1, 0, 0, 0, 0, 0, text.length + 1, text.length, ...Buffer.from(text)),
      );
      const header = Buffer.of(0x85, 0x80, 0, 1, 0, texts.length, 0, 0, 0, 0);
      return Buffer.concat([query.subarray(0, 2), header, query.subarray(12, at + 5), ...records]);
    };
    socket.on('message', (query, { port }) => {
      // The client repeats a query that gets no answer.
      answer(query)
        .then((response) => socket.send(response, port, HOST))
        .catch(() => undefined);
    });
    socket.bind(this.ports.recorder, HOST);
  }
}

/** Throws if the server does not answer. */
export async function textsAt(resolver: Resolver, name: string): Promise<string[]> {
  try {
    return (await resolver.resolveTxt(name)).flat();
  } catch (error) {
    if (['ENOTFOUND', 'ENODATA'].includes((error as NodeJS.ErrnoException).code ?? '')) return [];
    throw error;
  }
}
