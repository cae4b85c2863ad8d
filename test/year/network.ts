/** The company's network: a namespace without a route out, in which each node, server and visitor has an address. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const INSIDE = 'FLOTILLA_YEAR_FOLDER';
const EXIT_UNAVAILABLE = 69;

export const SERVICES_ADDRESS = '10.0.0.53';
export const SERVERS_NETWORK = '10.2.0.0/16';
export const nodeAddress = (id: string): string => `10.1.0.${id.slice(1)}`;
export const serverAddress = (number: number): string => `10.2.${Math.floor(number / 250) % 250}.${(number % 250) + 1}`;
/** Each visitor has a network of its own, because the product may count neighbors as one client. */
export const visitorAddress = (number: number): string => `10.${10 + Math.floor(number / 250)}.${number % 250}.9`;

/** Runs this program again in new namespaces, and exits with it. All its processes end with it. */
export async function enterNetwork(): Promise<void> {
  const folder = process.env[INSIDE];
  if (folder !== undefined) {
    writeFileSync(join(folder, 'resolv.conf'), `nameserver ${SERVICES_ADDRESS}\n`);
    const script = 'ip link set lo up; ip addr add 10.0.0.0/8 dev lo; mount --bind "$0/resolv.conf" /etc/resolv.conf';
    execFileSync('sh', ['-ec', script, folder]);
    return;
  }
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user'];
  const flags = [...user, '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const missing = ['unshare', 'ip', 'curl', 'pebble'].filter(
    (name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0,
  );
  if (missing.length > 0 || spawnSync('unshare', [...flags, 'true']).status !== 0) {
    console.error(
      `year: this needs ${missing.join(', ') || 'root, or a Linux that allows user namespaces'}; see .ci/run`,
    );
    process.exit(EXIT_UNAVAILABLE);
  }
  const own = mkdtempSync(join(tmpdir(), 'flotilla-year-'));
  // The shell is the first process of the namespace, so it collects the orphans.
  const command = ['sh', '-c', '"$@"; exit $?', 'sh', process.execPath, ...process.argv.slice(1)];
  // The authorities of this machine are useless in that network, but each command would parse them when it starts.
  const env = { ...process.env, [INSIDE]: own, TMPDIR: own, NODE_EXTRA_CA_CERTS: undefined };
  const child = spawn('unshare', [...flags, ...command], { stdio: 'inherit', env });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill('SIGKILL'));
  const [status] = (await once(child, 'close')) as [number | null];
  rmSync(own, { recursive: true, force: true, maxRetries: 5 });
  process.exit(status ?? 1);
}
