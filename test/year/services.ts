/** What surrounds the cluster: DNS, two ACME servers, the company's own CA, a pager, and the script that updates a server. */
import { createSocket } from 'node:dgram';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { createSecureContext, type SecureContext } from 'node:tls';
import { type Answer, AUTHORITATIVE_ANSWER, decode, encode, type Question } from 'dns-packet';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { Pebble } from '../harness/pebble.ts';
import { SERVICES_ADDRESS } from './network.ts';

export const ZONE = 'example.com';
export const CORPORATE_ZONE = `corp.${ZONE}`;
export const DNS_TTL_SECONDS = 5;
const BASE_URL = `http://${SERVICES_ADDRESS}:9000`;
const CURL = "curl -fsS --noproxy '*' -X POST";
export const PAGER_URL = `${BASE_URL}/pager`;
export const UPDATE_SCRIPT = ['sh', '-c', `${CURL} ${BASE_URL}/update/$FLOTILLA_BACKEND_HOST`];
export const DNS_HOOK = `sh -c '${CURL.replaceAll("'", '"')} ${BASE_URL}/$1/$2/$3' hook`;

export type Authority = 'default' | 'staging' | 'own';

/** An item of a notification. */
export interface Problem {
  readonly code: string;
  readonly subject: string;
  readonly severity: string;
  readonly summary: string;
}

export class Services {
  readonly folder = mkdtempSync(join(tmpdir(), 'services-'));
  readonly acme = { default: new Pebble(), staging: new Pebble() };
  /** The addresses of the names that pools discover, and of hosts that lack their usual record. */
  readonly names = new Map<string, () => readonly string[]>();
  /** The DNS provider refuses the challenges of these hosts. */
  readonly withWrongKey = new Set<string>();
  /** What the update script does, by the address of the server. */
  readonly updates = new Map<string, () => Promise<void>>();
  onMessage: (message: { readonly problems: Problem[]; readonly ended: Problem[] }) => void = () => {};
  ownAuthority!: TestAuthority;
  /** The roots that visitors trust, and their names by fingerprint. */
  trust!: SecureContext;
  readonly authorities = new Map<string, Authority>();
  readonly #challenges = new Map<string, Set<string>>();
  readonly #resources = new DisposableStack();

  async start(): Promise<void> {
    this.#resources.defer(() => rmSync(this.folder, { recursive: true, force: true }));
    await Promise.all([this.#serveDns(), this.#serveHttp()]);
    for (const pebble of Object.values(this.acme)) {
      this.#resources.defer(() => pebble.close());
      Object.assign(pebble, { dnsHost: SERVICES_ADDRESS, dnsPort: 53, targets: [80] });
      await pebble.start({});
    }
    this.ownAuthority = await TestAuthority.create('Company CA');
    const roots = {
      default: this.acme.default.rootPem,
      staging: this.acme.staging.rootPem,
      own: this.ownAuthority.certPem,
    };
    this.trust = createSecureContext({ ca: Object.values(roots) });
    for (const [name, pem] of Object.entries(roots))
      this.authorities.set(new X509Certificate(pem).fingerprint256, name as Authority);
  }

  /** Writes a file, and returns its path. */
  file(name: string, text: string): string {
    writeFileSync(join(this.folder, name), text);
    return join(this.folder, name);
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }

  async #serveHttp(): Promise<void> {
    const server = createServer((request, response) => {
      this.#handle(request).then(
        () => response.end(),
        (error: Error) => response.writeHead(403).end(error.message),
      );
    });
    this.#resources.defer(() => server.close().closeAllConnections());
    await once(server.listen(9000, SERVICES_ADDRESS), 'listening');
  }

  async #handle(request: IncomingMessage): Promise<void> {
    const [, action, subject = '', value = ''] = request.url!.split('/');
    if (action === 'pager') return this.onMessage((await json(request)) as Parameters<Services['onMessage']>[0]);
    if (action === 'update') return this.updates.get(subject)!();
    const name = subject.slice(0, -1);
    const values = this.#challenges.getOrInsert(name, new Set());
    if (action === 'cleanup') values.delete(value);
    else if (this.withWrongKey.has(name.replace('_acme-challenge.', ''))) throw new Error('wrong key');
    else values.add(value);
  }

  async #serveDns(): Promise<void> {
    const socket = createSocket('udp4', (bytes, { port, address }) => {
      const { id, questions = [] } = decode(bytes);
      const answers = questions.flatMap((question) => this.#answer(question));
      socket.send(encode({ type: 'response', id, flags: AUTHORITATIVE_ANSWER, questions, answers }), port, address);
    });
    this.#resources.defer(() => socket.close());
    await once(socket.bind(53, SERVICES_ADDRESS), 'listening');
  }

  #answer({ name, type }: Question): Answer[] {
    const lower = name.toLowerCase();
    if (type === 'NS' && lower === ZONE) return [{ name, type, data: `ns.${ZONE}` }];
    if (type === 'TXT') return [...(this.#challenges.get(lower) ?? [])].map((data) => ({ name, type, data }));
    if (type !== 'A') return [];
    // The ACME servers validate a site through a relay on loopback.
    const ofZone = lower === `ns.${ZONE}` ? [SERVICES_ADDRESS] : lower.endsWith(`.${ZONE}`) ? ['127.0.0.1'] : [];
    return (this.names.get(lower)?.() ?? ofZone).map((data) => ({ name, type, ttl: DNS_TTL_SECONDS, data }));
  }
}
