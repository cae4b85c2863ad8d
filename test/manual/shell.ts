/** One bash process that runs commands in order, so that variables and the working directory carry over. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface Result {
  /** Standard output and standard error so far. */
  readonly output: string;
  /** Null while the command runs. */
  readonly exitCode: number | null;
}

export interface ShellOptions {
  readonly cwd: string;
  readonly env?: NodeJS.ProcessEnv;
  /** A command that starts bash, such as `unshare --net`. */
  readonly wrapper?: readonly string[];
  /** Gets the files of commands and results. A shell in a container must see it under the same path. */
  readonly parentDirectory?: string;
}

const readIfPresent = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');

export class Shell {
  /** A temporary directory that lasts as long as the shell. */
  readonly directory: string;
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #exited: Promise<unknown>;
  #count = 0;

  constructor({ cwd, env = process.env, wrapper = [], parentDirectory = tmpdir() }: ShellOptions) {
    this.directory = mkdtempSync(join(parentDirectory, 'flotilla-manual-'));
    const [program, ...args] = [...wrapper, 'bash', '-o', 'pipefail'];
    this.#process = spawn(program, args, { cwd, env, detached: true });
    this.#exited = once(this.#process, 'exit');
  }

  /** The process ID of the wrapper, if there is one. */
  get pid(): number {
    return this.#process.pid!;
  }

  /** Starts a command, and returns a function that reads its current result. */
  start(command: string, isInBackground: boolean): () => Result {
    const file = join(this.directory, `command-${++this.#count}`);
    writeFileSync(file, `${command}\n`);
    const line = `{ . '${file}' </dev/null >>'${file}.out' 2>&1; echo $? >'${file}.code'; }`;
    this.#process.stdin.write(`${line}${isInBackground ? ' &' : ''}\n`);
    return () => {
      // The exit code is read first, so that the output of a finished command is complete.
      const code = readIfPresent(`${file}.code`);
      return { exitCode: code === '' ? this.#process.exitCode : Number(code), output: readIfPresent(`${file}.out`) };
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode === null) process.kill(-this.pid, 'SIGKILL');
    await this.#exited;
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 });
  }
}
