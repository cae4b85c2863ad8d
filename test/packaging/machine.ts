/** Debian machines with systemd, as containers. They have the test's directory at /packages, and no route out. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import { BASE_IMAGE } from '../../scripts/versions.ts';

const IMAGE = 'flotilla-test-systemd';
const OUTPUT_MAX_BYTES = 1 << 24;

/** The slim image is set up to omit manual pages. Without `force-unsafe-io`, dpkg syncs each file that it installs. */
const DOCKERFILE = `FROM ${BASE_IMAGE}
RUN rm -f /etc/dpkg/dpkg.cfg.d/docker && echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/test && apt-get update \\
 && apt-get install -y --no-install-recommends systemd adduser libatomic1 curl iproute2 procps nftables pebble
RUN systemctl mask timers.target
CMD ["/lib/systemd/systemd"]
`;

/** Only what systemd needs. --privileged fails if the container engine itself lacks a capability. */
const SYSTEMD_OPTIONS = [
  '--cap-add=SYS_ADMIN',
  '--cap-add=NET_ADMIN',
  // For nsenter, with which tests enter the sandbox of the service.
  '--cap-add=SYS_PTRACE',
  '--security-opt=seccomp=unconfined',
  '--security-opt=apparmor=unconfined',
  '--env=container=docker',
  '--cgroupns=host',
  '--volume=/sys/fs/cgroup:/sys/fs/cgroup',
  '--tmpfs=/run',
  '--tmpfs=/tmp',
];

export async function docker(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)('docker', args, { maxBuffer: OUTPUT_MAX_BYTES })).stdout.trim();
}

export async function buildMachineImage(directory: string): Promise<void> {
  mkdirSync(directory);
  writeFileSync(join(directory, 'Dockerfile'), DOCKERFILE);
  await docker('build', '--tag', IMAGE, directory);
}

export class Machine {
  readonly hostname: string;
  readonly #container: string;
  #isRunning = false;

  constructor(hostname: string) {
    this.hostname = hostname;
    this.#container = `flotilla-test-machine-${hostname}`;
  }

  /** `options` are those of `docker run`, and must choose a network. */
  async boot(directory: string, options: readonly string[]): Promise<void> {
    const own = [`--name=${this.#container}`, `--hostname=${this.hostname}`, `--volume=${directory}:/packages:ro`];
    await docker('run', '--detach', ...own, ...SYSTEMD_OPTIONS, ...options, IMAGE);
    this.#isRunning = true;
    const isUp = async (): Promise<boolean> =>
      /running|degraded/.test(await this.output('systemctl is-system-running'));
    await waitFor(`systemd on ${this.hostname}`, isUp, { timeoutMs: 60_000, everyMs: 300 });
  }

  /** Runs a command as root and returns its standard output. Rejects with all output unless it exits with 0. */
  run(command: string): Promise<string> {
    return docker('exec', this.#container, 'sh', '-c', command).catch((error: Error & { stdout: string }) => {
      throw new Error(`${error.message}\n${error.stdout}`, { cause: error });
    });
  }

  /** Runs a command as root and returns both of its outputs, regardless of the exit code. */
  output(command: string): Promise<string> {
    return this.run(`{ ${command}\n} 2>&1 || true`);
  }

  /** Takes the link down first, because the kernel would otherwise tell the peers that the sockets are closed. */
  async losePower(): Promise<void> {
    await this.run('ip link set eth0 down');
    await this.#checkJournal();
    await docker('kill', this.#container);
  }

  /** Also removes a container that an interrupted run has left. */
  async remove(): Promise<void> {
    await this.#checkJournal();
    await docker('rm', '--force', '--volumes', this.#container);
  }

  async #checkJournal(): Promise<void> {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    new NodeLog(this.hostname).append(await this.output('journalctl --unit flotilla --output cat'));
  }
}
