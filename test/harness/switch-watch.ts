/**
 * Detects a machine that sends frames with another machine's MAC address. The switch then misdirects that machine's
 * traffic until it transmits again, which happens so quickly in a busy test that no other check would notice.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export class SwitchWatch {
  /** The switch ports on which each MAC address has been seen. */
  readonly #ports = new Map<string, Set<string>>();

  /** The monitor process is killed with the other processes in the switch's namespace. */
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
