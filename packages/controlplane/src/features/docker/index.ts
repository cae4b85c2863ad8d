/**
 * Enables the Docker provider on nodes that have the socket of an engine.
 * @dependsOn providers
 */
import type { ProviderDefinition } from '../providers/index.ts';

export const dockerProvider: ProviderDefinition = {
  name: 'docker',
  scope: 'node',
  isEnabled: ({ dockerSocket = null }) => dockerSocket !== null,
  async load({ settings }) {
    const { DockerProvider } = await import('./provider.ts');
    return new DockerProvider({
      socketPath: settings.dockerSocket ?? '',
      hostAddress: settings.dockerAddress ?? null,
    });
  },
};
