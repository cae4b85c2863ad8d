/**
 * Chooses the I/O implementation with which the tier `io` repeats a test file of the data plane. The file's own tier
 * uses io_uring. The seed chooses one of the other two for each file, so that every run covers both.
 */
import { hash } from 'node:crypto';
import { globSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const REPEATED_IO = ['epoll', 'node'] as const;
type RepeatedIo = (typeof REPEATED_IO)[number];

/** These files run each I/O implementation that they concern in their own tier, so `io` would only repeat them. */
const WITH_OWN_IO = [
  'packages/dataplane/src/listeners/tls/tls-{clients,sessions,termination}.test.ts',
  'packages/dataplane/src/wire/{io-loop,native-faults,system-calls}.integration.test.ts',
];

export function repeatedFiles(): string[] {
  const cwd = fileURLToPath(new URL('../..', import.meta.url));
  return globSync('packages/dataplane/src/**/*.test.ts', { cwd, exclude: WITH_OWN_IO });
}

export function repeatedIoOf(path: string, seed: string): RepeatedIo {
  return hash('sha256', `${seed} ${path}`, 'buffer').readUInt8() % 2 === 0 ? 'epoll' : 'node';
}
