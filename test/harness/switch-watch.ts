/**
 * Notices when a machine sends frames with the hardware address of another one. The switch then sends that machine's packets to the wrong
 * port until it speaks again, which the busy clients of a test do so soon that nothing else would show it.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export class SwitchWatch {
  /** By hardware address. */
  readonly #ports = new Map<string, Set<string>>();

  /** Ends with the other processes of the switch's namespace. */
  constructor(namespace: string) {
    const { stdout } = spawn('bridge', ['-n', namespace, 'monitor', 'fdb'], { stdio: ['ignore', 'pipe', 'ignore'] });
    createInterface(stdout).on('line', (line) => {
      const [, link, port] = /([0-9a-f:]{17}) dev (to-\S+)/.exec(line) ?? [];
      if (link !== undefined && port !== undefined) this.#ports.set(link, new Set(this.#ports.get(link)).add(port));
    });
  }

  check(): void {
    for (const [link, ports] of this.#ports)
      if (ports.size > 1) throw new Error(`the switch saw ${link} on several ports: ${[...ports].join(', ')}`);
  }
}
