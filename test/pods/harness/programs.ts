/** Finds and runs the programs that a cluster with real pods needs. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { REPOSITORY } from '../../harness/process.ts';

const KUBERNETES = join(process.env['FLOTILLA_TEST_KUBERNETES'] || join(REPOSITORY, '.tools/kubernetes'), 'bin');
const OUTPUT_MAX_BYTES = 64 * 2 ** 20;
const PROGRAMS = ['kubelet', 'kube-proxy', 'kubectl', 'helm', 'containerd', 'runc', 'busybox', 'conntrack', 'nft'];

export const CNI_DIRECTORY = '/usr/lib/cni';
export const PATH = [KUBERNETES, process.env['PATH'], '/usr/sbin', '/sbin'].join(delimiter);
/** Runs machine.sh in new namespaces. The two signals end the machine even if its parent is killed. */
export const MACHINE_COMMAND = [
  ...'setpriv --pdeathsig KILL unshare --net --mount --uts --pid --fork --kill-child --mount-proc'.split(' '),
  join(import.meta.dirname, 'machine.sh'),
];

export interface RunOptions {
  /** The standard input. */
  readonly input?: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** Returns the trimmed output of a command. If the command fails, the error has both of its output streams. */
export function execute([program = '', ...args]: readonly string[], { input, env }: RunOptions = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { env: env ?? { ...process.env, PATH }, maxBuffer: OUTPUT_MAX_BYTES };
    const child = execFile(program, args, options, (error, stdout) =>
      error === null ? resolve(stdout.trim()) : reject(new Error(`${error.message}${stdout}`)),
    );
    // A command may exit without reading its input, and its exit code reports any failure.
    child.stdin?.on('error', () => undefined).end(input);
  });
}

/** Returns what this machine lacks for a cluster, or null. */
export function missingForPods(): string | null {
  if (process.getuid?.() !== 0) return 'root';
  const isInstalled = (name: string): boolean => PATH.split(delimiter).some((path) => existsSync(join(path, name)));
  const missing = PROGRAMS.filter((name) => !isInstalled(name));
  if (!existsSync(join(CNI_DIRECTORY, 'bridge'))) missing.push('the CNI plug-ins');
  if (spawnSync('docker', ['info']).status !== 0) missing.push('Docker');
  return missing.length === 0 ? null : missing.join(', ');
}
