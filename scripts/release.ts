/** Builds the artifacts of a release and their checksums into one directory. It publishes nothing. See docs/releases.md. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, delimiter, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import manifest from '../package.json' with { type: 'json' };
import { commitOf } from '../packages/node/src/commit.ts';
import { BASE_IMAGE, NODE_VERSION, VERSION } from './versions.ts';

const USAGE = `usage: npm run release -- [--output DIRECTORY] [--image NAME] [--tag TAG]

  --output DIRECTORY  where the artifacts are written (default: release/ in the repository)
  --image NAME        the name of the image, without its version (default: flotilla)
  --tag TAG           fail unless the tag matches the version, the changelog is dated and the checkout is clean`;

const ROOT = resolve(import.meta.dirname, '..');
const CHECKSUMS = 'SHA256SUMS';
const PUBLIC_MODE = 0o644;
/** `.ci/run` installs Helm there. */
const KUBERNETES = process.env['FLOTILLA_TEST_KUBERNETES'] || join(ROOT, '.tools/kubernetes');
const ENV = { ...process.env, PATH: [process.env['PATH'], join(KUBERNETES, 'bin')].join(delimiter) };

type Command = readonly [program: string, ...args: string[]];

const TOOLS: readonly (readonly [check: Command, advice: string])[] = [
  [['npm', '--version'], 'install npm'],
  [['dpkg-deb', '--version'], 'build on Debian or Ubuntu'],
  [['strip', '--version'], 'install the package binutils'],
  [['sha256sum', '--version'], 'install the package coreutils'],
  [['helm', 'version'], 'install Helm'],
  [['docker', 'info'], 'install and start Docker, and give this user access to it'],
];

function fail(message: string, exitCode = 1): never {
  console.error(`release: ${message}`);
  process.exit(exitCode);
}

/** Returns the output of a command, or null if it fails. */
function probe([program, ...args]: Command): string | null {
  const { status, stdout } = spawnSync(program, args, { env: ENV, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : null;
}

/** Runs a command and returns its standard output, unless that is shown as progress. Exits if the command fails. */
function run([program, ...args]: Command, { cwd = ROOT, isShown = false } = {}): string {
  const { status, signal, error, stdout } = spawnSync(program, args, {
    cwd,
    env: ENV,
    encoding: 'utf8',
    stdio: ['ignore', isShown ? 2 : 'pipe', 2],
  });
  if (status !== 0) fail(`${basename(program)} failed (${error?.message ?? signal ?? `exit code ${status}`})`);
  return isShown ? '' : stdout.trim();
}

function readOptions() {
  const options = {
    output: { type: 'string', default: join(ROOT, 'release') },
    image: { type: 'string', default: 'flotilla' },
    tag: { type: 'string' },
    help: { type: 'boolean' },
  } as const;
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return fail(`${(error as Error).message}\n${USAGE}`, 2);
  }
}

function checkTag(tag: string): void {
  if (tag !== `v${VERSION}`)
    fail(`the tag is ${tag}, but package.json has version ${VERSION}; use the tag v${VERSION}`);
  const heading = /^## (.*)$/m.exec(readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8'))?.[1] ?? '';
  if (/^(\S+) \(\d{4}-\d\d-\d\d\)$/.exec(heading)?.[1] !== VERSION)
    fail(`CHANGELOG.md starts with "${heading}"; change that to "${VERSION} (YYYY-MM-DD)"`);
  // Stray files, such as private values for the chart, would become part of the artifacts.
  const changes = existsSync(join(ROOT, '.git')) ? run(['git', 'status', '--porcelain', '--untracked-files=all']) : '';
  if (changes !== '') fail(`the checkout differs from its commit; commit or remove these files:\n${changes}`);
}

function checkTools(): void {
  const problems = TOOLS.filter(([check]) => probe(check) === null).map(
    ([check, advice]) => `\n  "${check.join(' ')}" failed: ${advice}`,
  );
  if (problems.length > 0) fail(`tools are missing:${problems.join('')}`);
  // The tag of the base image names only the major version, but all artifacts must have the Node.js that was tested.
  const found = probe(['docker', 'run', '--rm', '--pull=never', '--network=none', BASE_IMAGE, 'node', '--version']);
  if (found !== `v${NODE_VERSION}`)
    fail(
      `the image ${BASE_IMAGE} must have Node.js v${NODE_VERSION} (found: ${found ?? 'none'}); run .ci/pull-base-image`,
    );
}

/** npm keeps the modes of the sources, which depend on the umask of the checkout, so its archive is packed again. */
function buildNpmPackage(directory: string): string {
  const [cwd, file] = [mkdtempSync(join(directory, 'npm-')), `flotilla-${VERSION}.tgz`];
  run(['npm', 'pack', '--loglevel=warn', '--pack-destination', cwd]);
  const members = run(['tar', '--extract', '--verbose', `--file=${file}`], { cwd }).split('\n');
  const uniform = ['--mode=u=rwX,go=rX', '--owner=0', '--group=0', '--numeric-owner'];
  run(['tar', '--create', '--gzip', ...uniform, `--file=${join(directory, file)}`, ...members], { cwd });
  rmSync(cwd, { recursive: true });
  return file;
}

function buildImage(directory: string, name: string): string {
  const { description, license } = manifest;
  const facts = { title: 'Flotilla', description, licenses: license, version: VERSION, revision: commitOf(ROOT) ?? '' };
  const labels = Object.entries(facts).map(([key, value]) => `--label=org.opencontainers.image.${key}=${value}`);
  const image = `${name}:${VERSION}`;
  run(['docker', 'build', `--tag=${image}`, ...labels, '.'], { isShown: true });
  const file = `flotilla-image-${VERSION}-${run(['docker', 'inspect', '--format={{.Architecture}}', image])}.tar`;
  run(['docker', 'save', `--output=${join(directory, file)}`, image]);
  return file;
}

/** Helm's own name for the archive is that of the npm package, so the chart is packed in a subdirectory. */
function buildChart(directory: string): string {
  const [scratch, file] = [mkdtempSync(join(directory, 'chart-')), `flotilla-chart-${VERSION}.tgz`];
  const versions = [`--version=${VERSION}`, `--app-version=${VERSION}`];
  run(['helm', 'package', 'deploy/helm/flotilla', ...versions, `--destination=${scratch}`]);
  renameSync(join(scratch, `flotilla-${VERSION}.tgz`), join(directory, file));
  rmSync(scratch, { recursive: true });
  return file;
}

function step(title: string, build: () => string): string {
  console.error(`release: building ${title} …`);
  const startedMs = performance.now();
  const file = build();
  console.error(`release: built ${file} in ${Math.round((performance.now() - startedMs) / 1000)} s`);
  return file;
}

const options = readOptions();
if (options.help) {
  console.log(USAGE);
  process.exit(0);
}
if (options.tag !== undefined) checkTag(options.tag);
checkTools();

// npm runs scripts in the repository root, and keeps the caller's directory in INIT_CWD.
const output = resolve(process.env['INIT_CWD'] ?? '.', options.output);
try {
  mkdirSync(output, { recursive: true });
  // The checksums are written last, so that a directory that has them is complete.
  rmSync(join(output, CHECKSUMS), { force: true });
} catch (error) {
  fail(`cannot write to ${output}: ${(error as Error).message}`);
}
const tarball = step('the npm package', () => buildNpmPackage(output));
const files = [
  tarball,
  step('the Debian package', () => basename(run([join(ROOT, 'deploy/debian/build'), output, join(output, tarball)]))),
  step('the image', () => buildImage(output, options.image)),
  step('the chart', () => buildChart(output)),
];
writeFileSync(join(output, CHECKSUMS), `${run(['sha256sum', ...files], { cwd: output })}\n`);
for (const file of [...files, CHECKSUMS]) {
  chmodSync(join(output, file), PUBLIC_MODE);
  console.log(join(output, file));
}
