/** Detects whether this version and build of Node.js have the internals that this package relies on. */
import { hasFfi } from './libc.ts';

/** In Node.js 26, a write to a socket handle needs no request object. Other major versions have other internals. */
export function hasKnownSocketHandles(): boolean {
  return process.versions.node.startsWith('26.');
}

/** Whether the proxy can call the kernel itself. The structures that it passes are those of these two architectures. */
export function hasNativeIo(): boolean {
  return hasKnownSocketHandles() && ['x64', 'arm64'].includes(process.arch) && hasFfi();
}
