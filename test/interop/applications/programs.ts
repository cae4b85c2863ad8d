/** Runs the servers and clients of applications. Whatever still runs at the end of the test is killed. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { expect, onTestFinished } from 'vitest';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { ExternalServer, run, Scratch } from '../tools.ts';

export function testScratch(): Scratch {
  const scratch = new Scratch();
  onTestFinished(() => scratch.remove());
  return scratch;
}

export async function serve(program: string, args: readonly string[], port: number): Promise<void> {
  const server = await ExternalServer.start(program, args, [port]);
  onTestFinished(() => server.end('SIGKILL'));
}

/** Returns the output of a program that must succeed. */
export async function outputOf(program: string, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, args);
  expect(code, `${program} ${args.join(' ')}: ${stderr}`).toBe(0);
  return stdout;
}

/** A client that keeps running, and that the test controls through its standard streams. */
export class Client {
  output = '';
  readonly process: ChildProcessWithoutNullStreams;
  #errors = '';
  #hasEnded = false;

  constructor(child: ChildProcessWithoutNullStreams) {
    this.process = child.on('close', () => (this.#hasEnded = true));
    child.stdout.on('data', (chunk: Buffer) => (this.output += String(chunk)));
    child.stderr.on('data', (chunk: Buffer) => (this.#errors += String(chunk)));
    child.stdin.on('error', (error) => (this.#errors += String(error)));
    onTestFinished(() => void child.kill('SIGKILL'));
  }

  static start(program: string, args: readonly string[]): Client {
    return new Client(spawn(program, args));
  }

  /** Waits until the output contains the text. The client must still be running. */
  async waitForOutput(text: string): Promise<void> {
    await waitFor(`the output ${JSON.stringify(text)}`, () => {
      if (this.#hasEnded) throw new FatalError(`the client has exited: ${this.#errors}`);
      if (!this.output.includes(text)) throw new Error(this.output.slice(-200) + this.#errors);
      return true;
    });
  }

  /** Sends a line, and waits until the client prints it. */
  echo(line: string): Promise<void> {
    this.process.stdin.write(`${line}\n`);
    return this.waitForOutput(`${line}\n`);
  }

  /** Ends the input, after which the client must exit successfully. */
  async finish(): Promise<void> {
    this.process.stdin.end();
    await waitFor('the client to exit', () => this.#hasEnded);
    if (this.process.exitCode !== 0) throw new Error(`the client has failed: ${this.#errors}`);
  }

  /** Stops a client that never ends by itself. */
  async interrupt(): Promise<void> {
    if (this.#hasEnded) throw new Error(`the client has exited: ${this.#errors}`);
    this.process.kill('SIGINT');
    await waitFor('the client to exit', () => this.#hasEnded);
  }
}
