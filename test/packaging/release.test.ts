/**
 * Builds a release once and checks its artifacts. The Debian package is used on machines with systemd. One machine
 * installs, configures, reloads, upgrades, removes and purges it: the service must report its state at each step, and
 * only the purge may delete data. Three others become a highly available HTTPS site with the commands of a new user.
 */
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { IS_RELEASE_RUN, waitFor } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { buildMachineImage, docker, Machine } from './machine.ts';
import {
  expectRootToIgnoreLinks,
  expectToReplaceOnlyCredentials,
  expectUpgradeToFail,
  expectUpgradeToPostponeRestart,
  maintainHolder,
} from './maintenance.ts';
import { ACME_OPTIONS, SITE, SiteNetwork } from './site-network.ts';
import { COMMIT, copySources, FINAL_VERSION, STRAY_FILE, VERSION } from './sources.ts';

const run = promisify(execFile);
const OUTPUT_MAX_BYTES = 1 << 24;
const BUILD_TIMEOUT_MS = 1_200_000;
const SCENARIO_TIMEOUT_MS = 900_000;
const IMAGE_NAME = 'flotilla-test-release';
const IMAGE = `${IMAGE_NAME}:${VERSION}`;
const VERSION_WITH_COMMIT = `${VERSION}+${COMMIT}`;
const KUBERNETES = process.env['FLOTILLA_TEST_KUBERNETES'] || join(REPOSITORY, '.tools/kubernetes');
const HELM = join(KUBERNETES, 'bin/helm');
/** The highest acceptable score from `systemd-analyze security`. An unprotected service scores 9.6. */
const EXPOSURE_MAX = 3;
/** Compressing the package and unpacking it for each installation is slow, so only a release run does it. */
const BUILD_ENV = IS_RELEASE_RUN ? {} : { DPKG_DEB_COMPRESSOR_TYPE: 'none', npm_config_prefer_offline: 'true' };
const LINTIAN_OPTIONS = IS_RELEASE_RUN
  ? []
  : ['--suppress-tags', 'uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball'];
/** Leaves the containers running, for inspection after a failure. */
const KEEPS_MACHINES = process.env['FLOTILLA_KEEP_MACHINE'] === '1';

const CONFIGURATION = `listeners:
  - { name: web, port: 80, protocol: http, routes: [{ redirect: { scheme: https, status: 308 } }] }
`;

const works = (program: string, argument: string): boolean => spawnSync(program, [argument]).status === 0;
const hasTools = works('docker', 'info') && works('dpkg-deb', '--version') && works(HELM, 'version');
if (!hasTools) console.log('skipping the release tests: they need a container engine, dpkg-deb and Helm');

const directory = mkdtempSync(join(tmpdir(), 'flotilla-release-'));
const [sources, output] = [join(directory, 'the sources'), join(directory, 'release')];
let files: Readonly<Record<'npm' | 'debian' | 'image' | 'chart', string>>;
let lintianOutput: Promise<string>;

async function buildRelease(): Promise<void> {
  copySources(sources);
  const env = { ...process.env, ...BUILD_ENV, FLOTILLA_TEST_KUBERNETES: KUBERNETES };
  const options = { cwd: sources, maxBuffer: OUTPUT_MAX_BYTES, env };
  const command = [
    '-c',
    'umask 077 && npm run --silent release -- "$@"',
    'sh',
    '--output',
    output,
    '--image',
    IMAGE_NAME,
  ];
  const [npm = '', debian = '', image = '', chart = ''] = (await run('sh', command, options)).stdout.split('\n');
  files = { npm, debian, image, chart };
  await copyAsNextVersion();
  // Run lintian in the background, because it takes as long as many other tests together.
  lintianOutput = run('lintian', ['--fail-on', 'none', ...LINTIAN_OPTIONS, debian], options).then(
    (result) => result.stdout,
    String,
  );
}

/** Writes the package with a higher version to `next/`. Only its control archive is rebuilt, which is small. */
async function copyAsNextVersion(): Promise<void> {
  const cwd = join(directory, 'next');
  mkdirSync(cwd);
  const script = `dpkg-deb --control "$1" control
    sed -i 's/^Version: .*/&+next/' control/control
    member=$(ar t "$1" | grep ^control)
    tar --create --auto-compress --owner 0 --group 0 --file "$member" --directory control .
    cp "$1" next.deb
    ar r next.deb "$member"`;
  await run('sh', ['-ec', script, 'sh', files.debian], { cwd });
}

beforeAll(async () => {
  if (hasTools) await Promise.all([buildRelease(), buildMachineImage(join(directory, 'image'))]);
}, BUILD_TIMEOUT_MS);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe.skipIf(!hasTools)('a release', () => {
  const outputOf = async (program: string, ...args: readonly string[]): Promise<string> =>
    (await run(program, args, { cwd: output })).stdout.trim();

  it('consists of four artifacts and their checksums, which sha256sum accepts', async () => {
    const architecture = await outputOf('dpkg', '--print-architecture');
    const names = [
      `flotilla-${VERSION}.tgz`,
      `flotilla_${VERSION}_${architecture}.deb`,
      `flotilla-image-${VERSION}-${architecture}.tar`,
      `flotilla-chart-${VERSION}.tgz`,
    ];
    expect(Object.values(files).map((file) => basename(file))).toEqual(names);
    expect(readdirSync(output).toSorted()).toEqual([...names, 'SHA256SUMS'].toSorted());
    expect(await outputOf('sha256sum', '-c', 'SHA256SUMS')).toBe(names.map((name) => `${name}: OK`).join('\n'));
  });

  it('writes the version into the npm package, its libraries and the Debian package', async () => {
    for (const folder of ['', 'dist/packages/raft/', 'dist/packages/plugin/']) {
      const manifest = await outputOf('tar', '-xOf', files.npm, `package/${folder}package.json`);
      expect(JSON.parse(manifest).version, folder).toBe(VERSION);
    }
    expect(await outputOf('dpkg-deb', '--field', files.debian, 'Version')).toBe(`${FINAL_VERSION}~rc.1`);
  });

  it('is readable by all users, whatever the umask of the build', async () => {
    expect(new Set(readdirSync(output).map((file) => statSync(join(output, file)).mode & 0o777))).toEqual(
      new Set([0o644]),
    );
    const modes = (await outputOf('tar', '-tvf', files.npm)).match(/^\S+/gm);
    expect(new Set(modes)).toEqual(new Set(['-rw-r--r--', '-rwxr-xr-x']));
  });

  it('has only the dependencies of the lockfile in the Debian package', async () => {
    const cwd = join(directory, 'unpacked');
    await run('dpkg-deb', ['--extract', files.debian, cwd]);
    const lockfile = parse(readFileSync(join(REPOSITORY, 'pnpm-lock.yaml'), 'utf8'));
    const installed = readdirSync(cwd, { recursive: true, encoding: 'utf8' })
      .filter((path) => /(node_modules|dist\/bundled)\/(?!@?flotilla\/)(@[^/]+\/)?[^/]+\/package\.json$/.test(path))
      .map((path) => JSON.parse(readFileSync(join(cwd, path), 'utf8')))
      .map(({ name, version }) => `${name}@${version}`);
    expect(installed.length).toBeGreaterThan(100);
    expect(installed.filter((name) => !(name in lockfile.packages))).toEqual([]);
  });

  it('refuses to build a tag from a checkout with untracked files', async () => {
    await run('git', ['init', '--quiet', sources]);
    const release = run('npm', ['run', 'release', '--', '--tag', `v${VERSION}`], { cwd: sources });
    await expect(release).rejects.toThrow(new RegExp(`differs from its commit[^]*${STRAY_FILE}`));
  });

  it('has an image archive that loads, with the version in its tag, labels and command', async () => {
    // Other test files may be building on the parent layers.
    await docker('rmi', '--no-prune', IMAGE);
    expect(await docker('load', '--quiet', '--input', files.image)).toBe(`Loaded image: ${IMAGE}`);
    expect(JSON.parse(await docker('inspect', '--format={{json .Config.Labels}}', IMAGE))).toMatchObject({
      'org.opencontainers.image.version': VERSION,
      'org.opencontainers.image.revision': COMMIT,
    });
    expect(await docker('run', '--rm', '--network=none', IMAGE, '--version')).toBe(VERSION_WITH_COMMIT);
    const find = ['/opt/flotilla', '-name', 'node_modules', '-prune', '-o', '-printf', '%P\\n'];
    const paths = (await docker('run', '--rm', '--network=none', '--entrypoint=find', IMAGE, ...find)).split('\n');
    expect(paths).toContain('LICENSE');
    expect(paths).not.toContain(STRAY_FILE);
  });

  it('has an image whose node reloads on SIGHUP although it has a terminal', async ({ onTestFinished }) => {
    const id = await docker('run', '--detach', '--tty', '--network=none', IMAGE, 'node', '--node-id=n1');
    onTestFinished(async () => void (await docker('rm', '--force', id)));
    const logged = (text: string) =>
      waitFor(text, async () => (await docker('logs', id)).includes(text), { timeoutMs: 60_000, everyMs: 300 });
    await logged('member of the cluster');
    await docker('kill', '--signal=HUP', id);
    await logged('certificates were reloaded');
  });

  it('has a chart with the version, which renders the same objects as the chart of the checkout', async () => {
    expect(parse(await outputOf(HELM, 'show', 'chart', files.chart))).toMatchObject({
      name: 'flotilla',
      version: VERSION,
      appVersion: VERSION,
    });
    const render = (chart: string): Promise<string> =>
      outputOf(HELM, 'template', 'flotilla', chart, '--set', `image=${IMAGE},machines.n1=127.0.0.1`);
    const objects = await render(files.chart);
    expect(objects).toContain('kind: StatefulSet');
    expect(objects).toBe(await render(join(REPOSITORY, 'deploy/helm/flotilla')));
  });
});

describe.skipIf(!hasTools)('the Debian package', () => {
  const machine = new Machine('single');
  const inContainer = (command: string): Promise<string> => machine.output(command);
  const show = (property: string): Promise<string> => inContainer(`systemctl show --value -p ${property} flotilla`);
  const install = (name: string): Promise<string> =>
    inContainer(`DEBIAN_FRONTEND=noninteractive dpkg -i /packages/${name}`);

  beforeAll(async () => {
    await machine.remove();
    await machine.boot(directory, ['--network=none']);
  });
  afterAll(() => KEEPS_MACHINES || machine.remove());

  async function installUnconfigured(): Promise<void> {
    expect(await install('release/*.deb')).toContain('to create a cluster, run: flotilla init');
    expect(await inContainer('systemctl is-enabled flotilla')).toBe('enabled');
    expect(await inContainer('systemctl is-active flotilla')).toBe('inactive');
    expect(await inContainer('systemctl is-failed flotilla')).toBe('inactive');
    expect(await inContainer('systemctl status flotilla')).toContain('not configured yet: run flotilla init');
    expect(await inContainer('flotilla --version')).toBe(VERSION_WITH_COMMIT);
  }

  async function expectManualAndCompletion(): Promise<void> {
    const page = await inContainer('zcat /usr/share/man/man1/flotilla.1.gz');
    expect(page).toMatch(/^\.TH FLOTILLA 1 [^]*^\.SH COMMANDS$[^]*expose[^]*^\.SH "EXIT STATUS"$/m);
    const pressTab = 'COMP_LINE="flotilla expo" COMP_POINT=13 _flotilla flotilla expo && echo "${COMPREPLY[@]}"';
    expect(await inContainer(`bash -c '. /usr/share/bash-completion/completions/flotilla && ${pressTab}'`)).toBe(
      'expose',
    );
  }

  async function configureAndStart(): Promise<void> {
    await inContainer(`cat > /etc/flotilla/first.yaml <<'END'\n${CONFIGURATION}END`);
    await inContainer(
      `printf '"nodeId": n1\\ninitialConfig: /etc/flotilla/first.yaml\\n' >> /etc/flotilla/flotilla.yaml`,
    );
    expect(await inContainer('systemctl start flotilla')).toBe('');
    expect(await inContainer('curl --silent --output /dev/null --write-out "%{http_code}" http://127.0.0.1/')).toBe(
      '308',
    );
    // On a slow disk, the status can add that the configuration is the last known one.
    expect(await show('StatusText')).toMatch(/^in service/);
    expect(await inContainer('systemctl is-active flotilla')).toBe('active');
    expect(await inContainer('ps -o user= -p $(systemctl show --value -p MainPID flotilla)')).toBe('flotilla');
    const ports = await inContainer('ss -Hltn');
    for (const port of ['0.0.0.0:80 ', '127.0.0.1:7400 ', '127.0.0.1:7500 ']) expect(ports).toContain(port);
    expect(await inContainer('journalctl --unit flotilla --output cat')).toMatch(/"msg":"node started"/);
    expect(await inContainer('flotilla status')).toMatch(/n1 +leader/);
  }

  async function expectAllDependenciesToLoad(): Promise<void> {
    const script = `for (const name in require('./package.json').dependencies) await import(name); console.log('loaded')`;
    const command = `.tools/node/bin/node -e "(async () => { require('reflect-metadata'); ${script} })()"`;
    expect(await inContainer(`cd /usr/lib/flotilla/node_modules/flotilla && ${command}`)).toBe('loaded');
  }

  async function expectSandboxed(): Promise<void> {
    const verdict = await inContainer('systemd-analyze security --no-pager flotilla | tail -n 1');
    expect(Number(/([\d.]+) OK/.exec(verdict)?.[1]), verdict).toBeLessThan(EXPOSURE_MAX);
    expect(await inContainer('systemd-analyze verify --man=no flotilla.service')).toBe('');
  }

  async function reloadInSameProcess(): Promise<void> {
    const before = await show('MainPID');
    const reloadWithMode = (mode: string) =>
      machine.run(`chmod ${mode} /etc/flotilla/flotilla.yaml && systemctl reload flotilla`);
    await expect(reloadWithMode('600')).rejects.toThrow('Job for flotilla.service failed');
    await reloadWithMode('644');
    await waitFor('the node to be in service', async () => (await show('SubState')) === 'running');
    expect(await inContainer('journalctl --unit flotilla --output cat')).toContain(
      'tokens and certificates were reloaded',
    );
    expect(await show('MainPID')).toBe(before);
  }

  async function upgradeKeepingData(): Promise<void> {
    const readRevision = () => inContainer('flotilla get config | head -n 1 | cut -d " " -f 3');
    const [before, revision] = [await show('MainPID'), await readRevision()];
    expect(await install('next/*.deb')).toMatch(/^flotilla: in service/m);
    expect(await show('MainPID')).not.toBe(before);
    expect(await readRevision()).toBe(revision);
    expect(await inContainer('systemctl is-active flotilla')).toBe('active');
  }

  async function removeAndReinstall(): Promise<void> {
    await inContainer('dpkg --remove flotilla');
    expect(await inContainer('pgrep -u flotilla; ls /etc/flotilla /var/lib/flotilla')).toMatch(
      /^\/etc[^]*flotilla.yaml[^]*data$/,
    );
    expect(await install('next/*.deb')).toMatch(/^flotilla: in service/m);
  }

  async function purgeAllFiles(): Promise<void> {
    await inContainer('dpkg --purge flotilla');
    const left = '/etc/flotilla /var/lib/flotilla /var/cache/flotilla /usr/lib/flotilla';
    expect(await inContainer(`ls -d ${left} 2>/dev/null; find /etc/systemd /var/lib/systemd -name 'flotilla*'`)).toBe(
      '',
    );
  }

  it('installs, serves, reloads, upgrades and reinstalls, and deletes data only when purged', {
    timeout: SCENARIO_TIMEOUT_MS,
  }, async () => {
    await installUnconfigured();
    await expectManualAndCompletion();
    await configureAndStart();
    await expectAllDependenciesToLoad();
    await expectSandboxed();
    await reloadInSameProcess();
    await upgradeKeepingData();
    await expectUpgradeToFail(machine);
    await removeAndReinstall();
    await purgeAllFiles();
  });
});

describe.skipIf(!hasTools)('three machines with the Debian package', () => {
  const network = new SiteNetwork();
  const [first, second, third] = network.nodes;
  const getPage = (): Promise<string> => network.curl(`https://${SITE}/page`);
  const getRedirect = (): Promise<string> =>
    network.curl(`--output /dev/null --write-out '%{http_code} %{redirect_url}' http://${SITE}/page`);
  const REDIRECT = `308 https://${SITE}/page`;

  beforeAll(async () => {
    await network.start(directory);
    await Promise.all(network.nodes.map((node) => node.run('dpkg -i /packages/release/*.deb')));
  });
  afterAll(() => KEEPS_MACHINES || network.remove());

  async function formCluster(): Promise<void> {
    const joinCommand = await first.run('flotilla init');
    expect(joinCommand).toMatch(/^flotilla join [\d.]+ --token join1_\w+$/);
    await second.run(joinCommand);
    expect(await third.run(`${joinCommand} 2>&1`)).toMatch(/has 3 nodes and tolerates the failure of 1/);
    // The commands wait for the node's API, which can respond before the node has notified systemd.
    for (const node of network.nodes)
      await waitFor(`the service of ${node.hostname}`, () => node.run('systemctl is-active flotilla'));
  }

  async function exposeSite(): Promise<void> {
    const site = `${SITE} --to ${network.backend} --address ${network.virtualAddress}`;
    expect(await first.run(`flotilla expose ${site} ${ACME_OPTIONS}`)).toMatch(
      new RegExp(`is valid until[^]*^Serving https://${SITE}/$`, 'm'),
    );
    // The holder of the address may apply the certificate later than the node that ran the command.
    expect(await waitFor('the site', getPage, { everyMs: 300 })).toMatch(/^\/page via /);
    expect(await getRedirect()).toBe(REDIRECT);
  }

  async function expectHealthyReports(): Promise<void> {
    // On a busy machine, the commands may report an election that is under way, or a slow disk.
    const untilOutput = (node: Machine, command: string, check: (output: string) => void) =>
      waitFor(command, async () => {
        check(await node.output(command));
        return true;
      });
    await untilOutput(second, 'flotilla status', (status) => {
      for (const { hostname } of network.nodes)
        expect(status).toMatch(new RegExp(`^${hostname} +(leader|follower)`, 'm'));
    });
    await untilOutput(third, 'flotilla doctor', (findings) => {
      expect(findings).not.toMatch(/^failure +(?! |disk)/m);
      expect(findings).toMatch(new RegExp(`^ok +capabilities .*${network.virtualAddress} is on n[123]$`, 'm'));
      for (const { hostname } of network.nodes)
        expect(findings).toMatch(new RegExp(`^ok +peers +${hostname}\\b.*responds at`, 'm'));
    });
  }

  /** With the default lease, a saturated machine can renew too late, which breaks open requests. */
  async function preferFirstMachine(): Promise<void> {
    await second.run(
      `flotilla get config | sed 's/prefer: \\[\\]/prefer: [n1]/; s/leaseMs: .*/leaseMs: 8000/' > /run/cluster.yaml`,
    );
    await second.run('flotilla apply --yes /run/cluster.yaml');
  }

  async function losePowerOfFirstMachine(): Promise<void> {
    const via = await Promise.all(network.nodes.map(async (node) => `/page via ${await network.addressOf(node)}`));
    await waitFor('n1 to serve the virtual address', async () => (await getPage()) === via[0], { everyMs: 300 });
    await first.losePower();
    expect(via.slice(1)).toContain(await waitFor('another node to serve the site', getPage, { everyMs: 300 }));
    expect(await getRedirect()).toBe(REDIRECT);
    // Only one of them holds the address, but each needs the certificate for the next failover.
    for (const node of [second, third])
      await network.curl(`--resolve ${SITE}:443:${await network.addressOf(node)} https://${SITE}/page`);
  }

  it('forms a cluster with init, join and expose, whose HTTPS site survives maintenance and the loss of a machine', {
    timeout: SCENARIO_TIMEOUT_MS,
  }, async () => {
    await expectRootToIgnoreLinks(first);
    await formCluster();
    for (const node of [first, second]) await expectToReplaceOnlyCredentials(node);
    await exposeSite();
    await expectHealthyReports();
    await preferFirstMachine();
    await maintainHolder(network);
    await losePowerOfFirstMachine();
    await expectUpgradeToPostponeRestart(network, second);
  });
});

it.skipIf(!hasTools || !works('lintian', '--version'))(
  'passes lintian without findings for the Debian package',
  async () => {
    expect(await lintianOutput).toBe('');
  },
);
