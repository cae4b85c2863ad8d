/**
 * Checks the certificates that the hosts get, with one handshake at a time, however many hosts there are. It visits first
 * the hosts whose name no certificate has any more, and the others in turn. A host that has never had a valid certificate
 * is not reported, because a CDN in front of it may not need one.
 */
import type { Finding } from '../../node/finding.ts';
import type { Path, Targets } from './targets.ts';

const SUSPECT_EVERY_MS = 3_000;
const ROUTINE_EVERY_MS = 120_000;
const FAULTS_MAX_COUNT = 10;
/** Reading all hosts may take this share of the time at most. */
const REST_RATIO = 200;

export interface HostVisitsOptions {
  readonly targets: Targets;
  readonly visit: (ip: string, port: number, host: string) => Promise<string | null>;
  /** Returns the summary of the recorded problem of a host, which lasts until a visit has succeeded. */
  readonly recorded: (host: string) => string | undefined;
  readonly nowMs: () => number;
}

interface Host {
  readonly path: Path;
  /** Whether a certificate of the listener has the name. */
  readonly isCovered: boolean;
  readonly wasCovered: boolean;
}

export class HostVisits {
  readonly #options: HostVisitsOptions;
  #hosts = new Map<string, Host>();
  /** The next one comes first. */
  readonly #suspects = new Set<string>();
  /** The summary of each host's problem. */
  readonly #faults = new Map<string, string>();
  #read = { key: '', nextMs: 0 };
  #turn = 0;
  #suspectDueMs = 0;
  #routineDueMs: number;

  constructor(options: HostVisitsOptions) {
    this.#options = options;
    this.#routineDueMs = options.nowMs() + ROUTINE_EVERY_MS;
  }

  findings(): Finding[] {
    return Array.from(this.#faults, ([subject, summary]) => ({ code: 'certificate-wrong', subject, summary }));
  }

  /** `paths` are those of all addresses, and `isOpen` selects the ones that this node can visit now. */
  run(paths: readonly Path[], isOpen: (path: Path) => boolean): void {
    const nowMs = this.#options.nowMs();
    if (nowMs >= this.#read.nextMs) this.#readHosts(paths);
    const name = this.#nextHost(nowMs) ?? '';
    const path = this.#hosts.get(name)?.path;
    if (path !== undefined && isOpen(path)) void this.#visit(name, path);
  }

  #nextHost(nowMs: number): string | undefined {
    if (this.#suspects.size > 0 && nowMs >= this.#suspectDueMs) {
      this.#suspectDueMs = nowMs + SUSPECT_EVERY_MS;
      const [first = ''] = this.#suspects;
      // It stays a suspect until a visit succeeds.
      this.#suspects.delete(first);
      this.#suspects.add(first);
      return first;
    }
    if (nowMs < this.#routineDueMs || this.#hosts.size === 0) return undefined;
    this.#routineDueMs = nowMs + ROUTINE_EVERY_MS;
    return this.#hosts
      .keys()
      .drop(this.#turn++ % this.#hosts.size)
      .next().value;
  }

  #readHosts(paths: readonly Path[]): void {
    const { targets, recorded, nowMs } = this.#options;
    const key = `${targets.version} ${paths.length}`;
    if (key === this.#read.key || (paths.length > 0 && !targets.parseCertificates())) return;
    const startMs = nowMs();
    const previous = this.#hosts;
    this.#hosts = new Map();
    for (const path of new Map(paths.toReversed().map((item) => [item.listener, item])).values())
      for (const [name, isCovered] of targets.hostsOf(path.listener)) {
        const summary = previous.has(name) ? undefined : recorded(name);
        const wasCovered = isCovered || summary !== undefined || previous.get(name)?.wasCovered === true;
        this.#hosts.set(name, { path, isCovered, wasCovered });
        if (summary !== undefined) this.#faults.set(name, summary);
        const isSuspect = summary !== undefined || (wasCovered && !isCovered);
        if (isSuspect && this.#suspects.size < FAULTS_MAX_COUNT) this.#suspects.add(name);
      }
    for (const name of [...this.#suspects, ...this.#faults.keys()]) if (!this.#hosts.has(name)) this.#clear(name);
    this.#read = { key, nextMs: nowMs() + (nowMs() - startMs) * REST_RATIO };
  }

  async #visit(name: string, { ip, port, key }: Path): Promise<void> {
    const fault = await this.#options.visit(ip, port, name);
    if (fault === '') return this.#clear(name);
    const hasRoom = this.#suspects.has(name) || this.#suspects.size < FAULTS_MAX_COUNT;
    if (fault === null || !hasRoom || this.#hosts.get(name)?.wasCovered !== true) return;
    this.#suspects.add(name);
    this.#faults.set(name, `The certificate that ${name} gets at ${key} ${fault}`);
  }

  #clear(name: string): void {
    this.#suspects.delete(name);
    this.#faults.delete(name);
  }
}
