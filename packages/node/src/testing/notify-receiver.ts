/**
 * Stands in for systemd at the receiving end of NOTIFY_SOCKET. It uses Python, because Node.js has no Unix datagram
 * sockets.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { waitFor } from '@flotilla/shared/testing';

const RECEIVE = `
import json, socket, sys
name = sys.argv[1]
receiver = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
receiver.bind('\\0' + name[1:] if name[0] == '@' else name)
print('"bound"', flush=True)
while True: print(json.dumps(receiver.recv(65536).decode()), flush=True)
`;

export const canReceive = process.platform === 'linux' && spawnSync('python3', ['--version']).status === 0;

export class NotifyReceiver {
  /** The received messages, each split into lines. */
  readonly messages: string[][] = [];
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /** `address` is a path, or `@name` for an abstract socket. */
  static async start(address: string): Promise<NotifyReceiver> {
    const child = spawn('python3', ['-c', RECEIVE, address], { stdio: ['ignore', 'pipe', 'inherit'] });
    const lines = createInterface({ input: child.stdout });
    await once(lines, 'line');
    const receiver = new NotifyReceiver(child);
    lines.on('line', (line) => receiver.messages.push((JSON.parse(line) as string).split('\n')));
    return receiver;
  }

  /** All lines received so far. */
  get lines(): string[] {
    return this.messages.flat();
  }

  count(line: string): number {
    return this.lines.filter((received) => received === line).length;
  }

  waitForLine(line: string | RegExp, timeoutMs = 30_000): Promise<string> {
    const matches = (received: string): boolean => (typeof line === 'string' ? received === line : line.test(received));
    return waitFor(`${line} among ${JSON.stringify(this.lines)}`, () => this.lines.find(matches), { timeoutMs });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = once(this.#child, 'exit');
    this.#child.kill();
    await ended;
  }
}
