/** Starts, signals and restarts `flotilla` processes for tests, and captures their output. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type CommandResult, runInThread } from '@flotilla/cli/testing';
import { IS_RELEASE_RUN, NodeLog, waitFor } from '@flotilla/shared/testing';
import { waitUntilStopped } from './stopped.ts';
import { noteOutput, noteTransition } from './transitions.ts';

export const REPOSITORY = fileURLToPath(new URL('../../', import.meta.url));
/** The launchers of earlier releases pass these flags, which a node now sets itself. */
const RELEASED_FLAGS = ['--no-allocation-site-pretenuring', '--compaction-max-evacuated-bytes-mb=1'];
/**
 * The nodes of a test exit before it pays off to optimize much of their code or to keep their heaps small. These flags
 * save about a tenth of their CPU time. They would slow a command down, because V8 then compiles Node.js's modules again.
 */
const SHORT_LIVED_FLAGS = [
  '--invocation-count-for-maglev=2500',
  '--invocation-count-for-turbofan=50000',
  '--no-concurrent-sparkplug',
  '--min-semi-space-size=4',
  '--initial-old-space-size=128',
  '--no-memory-reducer',
  '--no-flush-bytecode',
];
const NODE_FLAGS = process.env['FLOTILLA_TEST_CHEAP_NODES'] === '1' ? SHORT_LIVED_FLAGS : [];
const CRASH_SIGNALS = new Set<string | null>(['SIGSEGV', 'SIGABRT', 'SIGBUS', 'SIGILL', 'SIGTRAP']);
/** Commands that cannot run in a thread: they handle signals, spawn, open a data directory or call `process.exit`. */
const PROCESS_COMMANDS = new Set(
  'node backend proxy demo deploy lock top trace watch sim bench restore recover log'.split(' '),
);
/** Environment variables that a command reads on each run. Others are read once, when its code is loaded. */
const COMMAND_VARIABLES = new Set(['FLOTILLA_SERVER', 'FLOTILLA_TOKEN', 'FLOTILLA_CA']);

/** Returns the Node.js arguments of a checkout's `./flotilla` launcher, plus the cheaper V8 flags for test nodes. */
const launch = (code: string, args: readonly string[]): string[] => [
  '--single-threaded-gc',
  ...(code === REPOSITORY ? [] : RELEASED_FLAGS),
  ...(args[0] === 'node' ? NODE_FLAGS : []),
  join(code, 'packages/cli/src/main.ts'),
  ...args,
];
const launcherEnv = (code: string): Record<string, string> => ({
  UV_THREADPOOL_SIZE: '16',
  NODE_COMPILE_CACHE: join(code, '.tools/compile-cache'),
});

export interface ExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class FlotillaProcess {
  /** The checkout that the next `start` runs. Upgrade tests point this at a released version. */
  code = REPOSITORY;
  /** A command prefix such as `ip netns exec NAME`. It must exec the program, so that signals reach it. */
  within: readonly string[] = [];
  readonly #args: readonly string[];
  readonly #env: Readonly<Record<string, string>>;
  #child: ChildProcess | null = null;
  #ended: Promise<ExitStatus> = Promise.resolve({ code: null, signal: null });
  readonly #log: NodeLog;

  /** `name` identifies the process in test failures. */
  constructor(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    name = env['FLOTILLA_NODE_ID'] ?? `flotilla ${args[0]}`,
  ) {
    this.#log = new NodeLog(name);
    this.#args = args;
    this.#env = env;
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** The combined stdout and stderr of all runs of this process. */
  get output(): string {
    return this.#log.text;
  }

  get isOutputTruncated(): boolean {
    return this.#log.isTruncated;
  }

  /** Starts the same process as `./flotilla ARGS`, but skips the launcher's setup check. */
  start(env: Readonly<Record<string, string>> = {}): void {
    if (this.isRunning) throw new Error(`already running: flotilla ${this.#args.join(' ')}`);
    const [program = '', ...args] = [...this.within, process.execPath, ...launch(this.code, this.#args)];
    const child = spawn(program, args, {
      cwd: REPOSITORY,
      stdio: ['pipe', 'pipe', 'pipe'],
      env: { ...process.env, ...launcherEnv(this.code), ...this.#env, ...env },
    });
    for (const output of [child.stdout, child.stderr]) {
      this.#log.follow(output);
      output.on('data', noteOutput);
    }
    child.once('exit', (_code, signal) => {
      if (CRASH_SIGNALS.has(signal)) this.#log.append(`process crashed with ${signal}\n`);
    });
    // Ignore EPIPE from writes to a killed process.
    child.stdin.on('error', () => undefined);
    this.#child = child;
    this.#ended = new Promise((resolve) => child.once('close', (code, signal) => resolve({ code, signal })));
  }

  signal(signal: NodeJS.Signals): void {
    noteTransition();
    const child = this.#child;
    if (child?.kill(signal) === true && signal === 'SIGSTOP') waitUntilStopped(child.pid!);
  }

  /** Sends the signal and waits for the process to exit. */
  async end(signal: NodeJS.Signals = 'SIGTERM'): Promise<ExitStatus> {
    this.signal(signal);
    return this.#ended;
  }

  waitForEnd(): Promise<ExitStatus> {
    return this.#ended;
  }

  waitForOutput(text: string | RegExp, timeoutMs = 60_000): Promise<string> {
    const found = (): string | null => {
      if (typeof text === 'string') return this.output.includes(text) ? text : null;
      return text.exec(this.output)?.[0] ?? null;
    };
    return waitFor(`"${text}" in the output of ${this.#args[0]}`, found, { timeoutMs });
  }
}

interface CommandOptions {
  readonly env?: Record<string, string>;
  readonly input?: string;
  /** `code` and `within` have the same meaning as in `FlotillaProcess`. */
  readonly code?: string;
  readonly within?: readonly string[];
}

/** Runs one command to completion: in a thread if possible, but always as a process in a release run. */
export function flotilla(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  const { env = {}, ...processOptions } = options;
  const needsProcess =
    IS_RELEASE_RUN ||
    PROCESS_COMMANDS.has(args[0] ?? '') ||
    Object.keys(processOptions).length > 0 ||
    Object.keys(env).some((name) => !COMMAND_VARIABLES.has(name));
  return needsProcess ? flotillaProcess(args, options) : runInThread({ args, env: { ...process.env, ...env } });
}

/** Runs one command to completion as a process of its own. */
export async function flotillaProcess(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  const { code: clone = REPOSITORY } = options;
  const [program = '', ...rest] = [...(options.within ?? []), process.execPath, ...launch(clone, args)];
  const child = spawn(program, rest, {
    cwd: REPOSITORY,
    env: { ...process.env, ...launcherEnv(clone), ...options.env },
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  child.stdin.on('error', () => undefined);
  child.stdin.end(options.input ?? '');
  const collect = async (stream: NodeJS.ReadableStream): Promise<string> => {
    let text = '';
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      // Commands such as `deploy` print each step that they take.
      noteTransition();
      text += chunk.toString('utf8');
    }
    return text;
  };
  const ended = new Promise<number | null>((resolve) => child.once('close', (code) => resolve(code)));
  const [stdout, stderr, code] = await Promise.all([collect(child.stdout), collect(child.stderr), ended]);
  if (args[0] === 'node') new NodeLog('flotilla node').append(stdout + stderr);
  return { code, stdout, stderr };
}
