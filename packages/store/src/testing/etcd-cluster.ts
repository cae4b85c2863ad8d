/** Runs a real three-member etcd cluster on loopback, whose members tests can kill, pause and restart. */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitFor } from '@flotilla/shared/testing';

export interface EtcdMember {
  readonly port: number;
  readonly tlsPort: number;
  readonly url: string;
  process: ChildProcess;
}

const NUMBERS = [0, 1, 2];
const STATUS_TIMEOUT_MS = 2_000;

export class EtcdCluster {
  readonly members: EtcdMember[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), 'flotilla-etcd-'));
  readonly #extraArgs: readonly string[];
  #ports: number[] = [];

  /** `extraArgs` are passed to each member. */
  constructor(extraArgs: readonly string[] = []) {
    this.#extraArgs = extraArgs;
  }

  async start(): Promise<void> {
    this.#ports = await freePorts(9);
    this.#openssl('req', '-x509', '-keyout', 'ca.key', '-out', 'ca.pem', '-subj', '/CN=authority');
    this.issueCertificate('server');
    for (const number of NUMBERS) {
      const [, port, tlsPort] = this.#portsOf(number);
      const member = { port, tlsPort, url: `http://127.0.0.1:${port}`, process: this.#spawn(number) };
      this.members.push(member);
    }
    await this.isReady();
  }

  /** Issues a certificate with this common name. Returns it with its key and the CA, in PEM format. */
  issueCertificate(name: string): { readonly caPem: string; readonly certPem: string; readonly keyPem: string } {
    const names = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1,DNS:localhost'];
    const signed = ['-CA', 'ca.pem', '-CAkey', 'ca.key', '-keyout', `${name}.key`, '-out', `${name}.pem`];
    this.#openssl('req', '-x509', ...names, ...signed);
    const [caPem, certPem, keyPem] = ['ca.pem', `${name}.pem`, `${name}.key`].map((file) =>
      readFileSync(join(this.#folder, file), 'utf8'),
    ) as [string, string, string];
    return { caPem, certPem, keyPem };
  }

  /** Waits until all members are healthy. */
  async isReady(): Promise<void> {
    for (const { url } of this.members) await waitFor(`etcd at ${url}`, () => isHealthy(url));
  }

  /** Calls etcd's JSON gateway, for operations that an operator would run with `etcdctl`. */
  async control(path: string, body: object = {}, { at = 0, token = '' } = {}): Promise<Record<string, unknown>> {
    const headers = token === '' ? {} : { authorization: token };
    const url = `${this.members[at]?.url}/v3/${path}`;
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
    return JSON.parse(text) as Record<string, unknown>;
  }

  /** Returns -1 if no member that responds is the leader. Other faults may have killed or paused any of them. */
  async leader(): Promise<number> {
    const claims = this.members.map(async ({ url }, number) => {
      const request = { method: 'POST', body: '{}', signal: AbortSignal.timeout(STATUS_TIMEOUT_MS) };
      const response = await fetch(`${url}/v3/maintenance/status`, request);
      const { header, leader } = (await response.json()) as { header: { member_id: string }; leader?: string };
      if (leader !== header.member_id) throw new Error('this member is not the leader');
      return number;
    });
    return Promise.any(claims).catch(() => -1);
  }

  async kill(number: number): Promise<void> {
    const { process } = this.members[number] as EtcdMember;
    if (process.exitCode !== null || process.signalCode !== null) return;
    const ended = new Promise((resolve) => process.once('exit', resolve));
    process.kill('SIGKILL');
    await ended;
  }

  restart(number: number): void {
    (this.members[number] as EtcdMember).process = this.#spawn(number);
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((_, number) => this.kill(number)));
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  #openssl(...args: string[]): void {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '1'];
    execFileSync('openssl', [...args, ...key], { cwd: this.#folder, stdio: 'pipe' });
  }

  #portsOf(number: number): [peer: number, client: number, tls: number] {
    return this.#ports.slice(number * 3, number * 3 + 3) as [number, number, number];
  }

  #spawn(number: number): ChildProcess {
    const peerUrl = (of: number): string => `http://127.0.0.1:${this.#portsOf(of)[0]}`;
    const [, port, tlsPort] = this.#portsOf(number);
    const client = `http://127.0.0.1:${port}`;
    const settings = {
      name: `m${number}`,
      'data-dir': join(this.#folder, `m${number}`),
      'initial-cluster': NUMBERS.map((of) => `m${of}=${peerUrl(of)}`).join(','),
      'listen-peer-urls': peerUrl(number),
      'initial-advertise-peer-urls': peerUrl(number),
      'listen-client-urls': `${client},https://127.0.0.1:${tlsPort}`,
      'advertise-client-urls': client,
      'cert-file': join(this.#folder, 'server.pem'),
      'key-file': join(this.#folder, 'server.key'),
      'trusted-ca-file': join(this.#folder, 'ca.pem'),
      // The minimum. At the default cost, a busy machine takes longer to check a password than a client waits.
      'bcrypt-cost': '4',
    };
    const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
    return spawn('etcd', [...args, '--client-cert-auth', ...this.#extraArgs], { stdio: 'ignore' });
  }
}

async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`);
  return ((await response.json()) as { health: string }).health === 'true';
}
