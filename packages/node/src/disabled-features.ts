/** Features that depend on the version or build of Node.js. A node runs without them, and logs which ones are missing. */
import { hasFfi, hasKnownSocketHandles } from '@flotilla/native';

export function disabledFeatures(): { feature: string; reason: string }[] {
  const isLinux = process.platform === 'linux';
  const handles = hasKnownSocketHandles() ? null : 'it needs Node.js 26';
  const ffi = hasFfi() ? null : `it needs ${isLinux ? 'a Node.js with node:ffi' : 'Linux'}`;
  const features = [
    { feature: 'the fast socket path', reason: handles ?? ffi },
    { feature: 'the safe retry of POST requests that a backend did not read', reason: handles ?? ffi },
    { feature: 'virtual addresses and the kernel engine', reason: isLinux ? ffi : null },
    { feature: 'the correct source of UDP replies on secondary addresses', reason: handles ?? ffi },
    { feature: 'systemd notification', reason: isLinux ? ffi : null },
  ];
  return features.flatMap(({ feature, reason }) => (reason === null ? [] : [{ feature, reason }]));
}
