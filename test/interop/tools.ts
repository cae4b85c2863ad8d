/** Helpers to detect third-party programs, run them to completion, or keep them running as servers during a test. */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';

/** Four Java clients at once take more than 30 s on a busy machine. */
const RUN_LIMIT_MS = 120_000;
/** Includes the directories in which Debian installs servers, which are not on every user's PATH. */
const PATH = [process.env.PATH ?? '', '/usr/sbin', '/usr/local/sbin'].join(delimiter);

/** Whether the program is installed. If not, logs that its tests are skipped. */
export function has(program: string): boolean {
  const found = spawnSync('sh', ['-c', 'command -v "$0"', program], { env: { ...process.env, PATH } }).status === 0;
  if (!found) console.log(`${program} is not installed: skipping the tests that need it`);
  return found;
}

/** Debian's Python, which finds the modules of Debian packages. Another Python may come first on the PATH. */
export const PYTHON = '/usr/bin/python3';

/** Whether Python has all these modules. */
export function hasPython(...modules: readonly string[]): boolean {
  const missing = modules.filter(
    (module) =>
      spawnSync(PYTHON, ['-c', `import importlib.util as u, sys; sys.exit(u.find_spec("${module}") is None)`])
        .status !== 0,
  );
  if (missing.length > 0) console.log(`Python lacks ${missing.join(', ')}: skipping the tests that need it`);
  return missing.length === 0;
}

const POSTGRES = '/usr/lib/postgresql';

/** Returns the directory of the PostgreSQL binaries, or null. Debian has one per version, and the newest sorts last. */
export function postgresPrograms(): string | null {
  try {
    const version = readdirSync(POSTGRES).at(-1);
    return version === undefined ? null : `${POSTGRES}/${version}/bin`;
  } catch {
    console.log(`${POSTGRES} does not exist: skipping the tests that need it`);
    return null;
  }
}

export interface RunResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to completion, and kills it if it takes too long. */
export async function run(
  program: string,
  args: readonly string[],
  input: string | Buffer = '',
  env: Readonly<Record<string, string>> = {},
): Promise<RunResult> {
  const child = spawn(program, args, { stdio: 'pipe', env: { ...process.env, PATH, ...env }, timeout: RUN_LIMIT_MS });
  child.stdin.on('error', () => undefined);
  child.stdin.end(input);
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk));
  const code = await new Promise<number | null>((settle, reject) => {
    child.once('close', settle);
    child.once('error', reject);
  });
  return { code, stdout: Buffer.concat(stdout).toString('latin1'), stderr: Buffer.concat(stderr).toString('latin1') };
}

/** A temporary directory for one test file. */
export class Scratch {
  readonly directory: string;

  constructor(parent = tmpdir()) {
    this.directory = mkdtempSync(join(parent, 'flotilla-interop-'));
  }

  file(name: string, content: string): string {
    const path = join(this.directory, name);
    writeFileSync(path, content);
    return path;
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** A third-party server that runs in the foreground until the test stops it. */
export class ExternalServer {
  readonly #child;
  #output = '';

  private constructor(program: string, args: readonly string[]) {
    this.#child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, PATH } });
    const keep = (chunk: Buffer): void => {
      this.#output += chunk.toString('latin1');
    };
    this.#child.stdout.on('data', keep);
    this.#child.stderr.on('data', keep);
  }

  /** Starts the server and resolves when all its ports accept connections. */
  static async start(program: string, args: readonly string[], ports: readonly number[]): Promise<ExternalServer> {
    const server = new ExternalServer(program, args);
    try {
      for (const port of ports) {
        await waitFor(`${program} on port ${port}`, async () => server.#hasEnded || (await acceptsConnections(port)));
        if (server.#hasEnded) throw new Error(`${program} exited unexpectedly`);
      }
    } catch (error) {
      await server.end();
      throw new Error(`${program} did not start: ${server.#output}`, { cause: error });
    }
    return server;
  }

  get #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Everything that the server has written to stdout and stderr. */
  get output(): string {
    return this.#output;
  }

  /** Sends SIGHUP, which makes most servers reload. */
  reload(): void {
    this.#child.kill('SIGHUP');
  }

  async end(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.#hasEnded) return;
    const gone = new Promise<void>((settle) => this.#child.once('close', () => settle()));
    this.#child.kill(signal);
    await gone;
  }
}

function acceptsConnections(port: number): Promise<boolean> {
  return new Promise((settle) => {
    const socket = connect({ port, host: '127.0.0.1' });
    socket.once('connect', () => {
      socket.destroy();
      settle(true);
    });
    socket.once('error', () => settle(false));
  });
}
