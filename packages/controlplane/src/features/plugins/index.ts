/**
 * Reports which plug-ins this node has, and takes it out of service while it lacks one that the configuration uses.
 * @dependsOn configuration
 */
import { listPlugins } from '@flotilla/shared/runtime';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { checkPlugins } from './check-members.ts';
import { MissingPlugins } from './missing-plugins.ts';
import { configuredPlugins } from './references.ts';

export const plugins: Feature = ({ api, settings, log }) => {
  const { nodeId: node, pluginDir: directory = null, witness = false } = settings;
  const inventory = () => ({ node, directory, witness, items: listPlugins(directory) });
  return {
    routes(app) {
      routeGroup(app, api, 'node').add('GET /v1/plugins', {
        role: 'viewer',
        summary: 'List the plug-ins of this node',
        handle: inventory,
      });
    },
    checkChange: (request, draft) => checkPlugins(api, inventory, request, draft),
    attach({ host }) {
      if (witness) return {};
      const missing = new MissingPlugins(directory, log);
      return {
        onRouting({ listeners }, removed) {
          if (removed === undefined || listeners.length + removed.listeners.length > 0)
            missing.setConfigured(configuredPlugins(host.state));
        },
        onNodeRound: () => missing.recheck(),
        conditions: () => ({ listenerErrors: missing.errors }),
      };
    },
  };
};
