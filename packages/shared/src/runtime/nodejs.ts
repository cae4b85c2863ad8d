/**
 * Features that depend on the version or build of Node.js. A node runs without them, and logs which ones are missing.
 */
import { libcFunctions } from '../native/libc.ts';

export interface DisabledFeature {
  readonly feature: string;
  readonly reason: string;
}

/** From 26.10 on, a write to a socket handle needs no request object. Other major versions may change the internals. */
export function hasKnownSocketHandles(): boolean {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  return major === 26 && minor >= 10;
}

/** Whether the proxy can call the kernel itself. The structures that it passes are those of these two architectures. */
export function hasNativeIo(): boolean {
  return hasKnownSocketHandles() && ['x64', 'arm64'].includes(process.arch) && libcFunctions({}) !== null;
}

export function disabledFeatures(): DisabledFeature[] {
  const isLinux = process.platform === 'linux';
  const handles = hasKnownSocketHandles() ? null : 'it needs Node.js 26.10 or a later 26.x';
  const ffi = libcFunctions({}) === null ? `it needs ${isLinux ? 'a Node.js with node:ffi' : 'Linux'}` : null;
  const features = [
    { feature: 'the fast socket path', reason: handles ?? ffi },
    { feature: 'the safe retry of POST requests that a backend did not read', reason: handles ?? ffi },
    { feature: 'virtual addresses and the kernel engine', reason: isLinux ? ffi : null },
    { feature: 'the correct source of UDP replies on secondary addresses', reason: handles ?? ffi },
    { feature: 'systemd notification', reason: isLinux ? ffi : null },
  ];
  return features.flatMap(({ feature, reason }) => (reason === null ? [] : [{ feature, reason }]));
}
