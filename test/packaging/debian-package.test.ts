/**
 * Story: an operator installs the Debian package on a machine with systemd, configures, reloads and upgrades the node, removes the
 * package and purges it. The service says at each step how it is, and data goes only when it should.
 */
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';

const run = promisify(execFile);
const IMAGE = 'flotilla-test-systemd';
const MACHINE = 'flotilla-test-debian';
const BUILD_MS = 280_000;
/** Of `systemd-analyze security`: it calls up to 4.0 "ok"; a service without any protection has 9.6. */
const EXPOSURE_MAX = 3;

const DOCKERFILE = `FROM node:26-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends systemd adduser libatomic1 curl iproute2 procps
CMD ["/lib/systemd/systemd"]
`;
const CONFIGURATION = `listeners:
  - { name: web, port: 80, protocol: http, routes: [{ redirect: { scheme: https, status: 308 } }] }
`;

const hasEngine = spawnSync('docker', ['info']).status === 0 && spawnSync('dpkg-deb', ['--version']).status === 0;
if (!hasEngine) console.log('the Debian package is not tried: that needs a container engine and dpkg-deb');

/** On the machine, as root; answers what was printed, whatever the exit code. */
async function on(command: string): Promise<string> {
  const { stdout, stderr } = await run('docker', ['exec', MACHINE, 'sh', '-c', `{ ${command}\n} 2>&1 || true`]);
  return (stdout + stderr).trim();
}
const show = (property: string): Promise<string> => on(`systemctl show --value -p ${property} flotilla`);
const install = (file: string): Promise<string> => on(`DEBIAN_FRONTEND=noninteractive dpkg -i /packages/${file}`);

describe.skipIf(!hasEngine)('the Debian package', () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-debian-'));
  let file = '';
  let lintianSays: Promise<string>;

  beforeAll(async () => {
    const { stdout } = await run(join(REPOSITORY, 'deploy/debian/build'), [directory], { maxBuffer: 1 << 24 });
    file = stdout.trim();
    // It needs one core for as long as all the rest takes.
    lintianSays = run('lintian', ['--fail-on', 'none', file], { maxBuffer: 1 << 24 }).then(
      (said) => said.stdout,
      String,
    );
    mkdirSync(join(directory, 'image'));
    writeFileSync(join(directory, 'image/Dockerfile'), DOCKERFILE);
    await run('docker', ['build', '--tag', IMAGE, join(directory, 'image')], { maxBuffer: 1 << 24 });
    await run('docker', ['rm', '--force', MACHINE]);
    // What systemd needs; not --privileged, which fails where the engine itself lacks a right.
    const rights = ['SYS_ADMIN', 'NET_ADMIN'].flatMap((name) => ['--cap-add', name]);
    rights.push('--security-opt', 'seccomp=unconfined', '--security-opt', 'apparmor=unconfined');
    rights.push('--env', 'container=docker', '--cgroupns', 'host', '--volume', '/sys/fs/cgroup:/sys/fs/cgroup');
    const places = ['--tmpfs', '/run', '--tmpfs', '/tmp', '--volume', `${directory}:/packages:ro`];
    await run('docker', ['run', '--detach', '--name', MACHINE, ...rights, ...places, IMAGE]);
    await waitFor('systemd', async () => /running|degraded/.test(await on('systemctl is-system-running')), {
      timeoutMs: 60_000,
      everyMs: 200,
    });
  }, BUILD_MS);
  afterAll(async () => {
    new NodeLog('n1').append(await on('journalctl --unit flotilla --output cat'));
    if (process.env['FLOTILLA_KEEP_MACHINE'] !== '1') await run('docker', ['rm', '--force', '--volumes', MACHINE]);
    rmSync(directory, { recursive: true, force: true });
  });

  it('installs a service that waits for its settings and says which', async () => {
    expect(await install('*.deb')).toContain('set nodeId in /etc/flotilla/flotilla.yaml');
    expect(await on('systemctl is-enabled flotilla')).toBe('enabled');
    expect(await on('systemctl is-active flotilla')).toBe('inactive');
    expect(await on('systemctl is-failed flotilla')).toBe('inactive');
    expect(await on('systemctl status flotilla')).toContain('not configured yet: set nodeId');
  });

  it('serves port 80 as its own user, and start returns when it does', async () => {
    await on(`cat > /etc/flotilla/first.yaml <<'END'\n${CONFIGURATION}END`);
    await on(`printf 'nodeId: n1\\ninitialConfig: /etc/flotilla/first.yaml\\n' >> /etc/flotilla/flotilla.yaml`);
    expect(await on('systemctl start flotilla')).toBe('');
    expect(await on('curl --silent --output /dev/null --write-out "%{http_code}" http://127.0.0.1/')).toBe('308');
    expect(await show('StatusText')).toBe('in service');
    expect(await on('systemctl is-active flotilla')).toBe('active');
    expect(await on('ps -o user= -p $(systemctl show --value -p MainPID flotilla)')).toBe('flotilla');
    const ports = await on('ss -Hltn');
    for (const port of ['0.0.0.0:80 ', '127.0.0.1:7400 ', '127.0.0.1:7500 ']) expect(ports).toContain(port);
    expect(await on('journalctl --unit flotilla --output cat')).toMatch(/"msg":"node started"/);
    expect(await on('flotilla status')).toMatch(/n1 +leader/);
  });

  it('is protected: few rights for whoever gets into the process', async () => {
    const verdict = await on('systemd-analyze security --no-pager flotilla | tail -n 1');
    expect(Number(/([\d.]+) OK/.exec(verdict)?.[1]), verdict).toBeLessThan(EXPOSURE_MAX);
    expect(await on('systemd-analyze verify --man=no flotilla.service')).toBe('');
  });

  it('reloads without a restart', async () => {
    const before = await show('MainPID');
    expect(await on('systemctl reload flotilla')).toBe('');
    await waitFor('the node to be in service', async () => (await show('SubState')) === 'running');
    expect(await on('journalctl --unit flotilla --output cat')).toContain('tokens and certificates were reloaded');
    expect(await show('MainPID')).toBe(before);
  });

  it('restarts into a new version, and keeps settings and data', async () => {
    const [before, revision] = [await show('MainPID'), await on('flotilla get config | head -n 1')];
    const tree = join(directory, 'tree');
    await run('dpkg-deb', ['--raw-extract', file, tree]);
    await run('sed', ['-i', 's/^Version: .*/&+next/', join(tree, 'DEBIAN/control')]);
    mkdirSync(join(directory, 'next'));
    await run('dpkg-deb', ['--root-owner-group', '-Zgzip', '-z1', '--build', tree, join(directory, 'next')]);
    expect(await install('next/*.deb')).toMatch(/^flotilla: in service$/m);
    expect(await show('MainPID')).not.toBe(before);
    expect(await on('flotilla get config | head -n 1')).toBe(revision);
    expect(await on('systemctl is-active flotilla')).toBe('active');
  });

  it('keeps settings and data when it is removed, and goes on with them', async () => {
    await on('dpkg --remove flotilla');
    expect(await on('pgrep -u flotilla; ls /etc/flotilla /var/lib/flotilla')).toMatch(
      /^\/etc[^]*flotilla.yaml[^]*data$/,
    );
    expect(await install('next/*.deb')).toMatch(/^flotilla: in service$/m);
  });

  it('leaves nothing when it is purged', async () => {
    await on('dpkg --purge flotilla');
    const left = '/etc/flotilla /var/lib/flotilla /var/cache/flotilla /usr/lib/flotilla';
    expect(await on(`ls -d ${left} 2>/dev/null; find /etc/systemd /var/lib/systemd -name 'flotilla*'`)).toBe('');
  });

  it.skipIf(spawnSync('lintian', ['--version']).status !== 0)('has no fault that lintian knows', async () => {
    expect(await lintianSays).toBe('');
  });
});
