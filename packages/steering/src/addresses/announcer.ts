/** When the addresses that this machine holds are announced. Those that are due together share a process. */
import { announce } from './announce.ts';
import { type Device, devicesHere, isOnDevice, LOOPBACK } from './device.ts';
import { ANNOUNCE_AGAIN_MS } from './limits.ts';

export class Announcer {
  /** What this machine lacks for any announcement; '' where nothing. */
  fault = '';
  readonly #deviceOf: (address: string) => Device | undefined;
  readonly #onSent: (address: string, fault: string) => void;
  readonly #due = new Set<string>();
  #isSending = false;

  /** `deviceOf`: undefined for an address that is not held any more. */
  constructor(deviceOf: (address: string) => Device | undefined, onSent: (address: string, fault: string) => void) {
    this.#deviceOf = deviceOf;
    this.#onSent = onSent;
  }

  /** So that an operator hears what is missing before the first failover. */
  async check(): Promise<void> {
    this.fault = await announce([], LOOPBACK);
  }

  /** Now and again soon: a frame can get lost, or be followed by that of a node that stands in. */
  repeatedly(address: string): void {
    this.once(address);
    for (const laterMs of ANNOUNCE_AGAIN_MS) setTimeout(() => this.once(address), laterMs).unref();
  }

  once(address: string): void {
    this.#due.add(address);
    if (!this.#isSending) void this.#send();
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    // Also reaches those that become due meanwhile.
    for (const first of this.#due) {
      const device = this.#deviceOf(first);
      const together = [...this.#due].filter((address) => this.#deviceOf(address)?.name === device?.name);
      for (const address of together) this.#due.delete(address);
      if (device === undefined || device === LOOPBACK) continue;
      // The kernel may have ended an address meanwhile, and clients must stay with its next holder.
      const devices = devicesHere();
      const present = together.filter((address) => isOnDevice(address, device.name, devices));
      const fault = await announce(present, device);
      if (fault === '') this.fault = '';
      for (const address of together) this.#onSent(address, fault);
    }
    this.#isSending = false;
  }
}
